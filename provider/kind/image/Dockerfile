# A node image of kind that boots with cloud-init. BASE is the node image of the cluster.
ARG BASE=kindest/node:latest
FROM $BASE
RUN apt-get update \
    && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends cloud-init \
    && apt-get clean \
    && rm -rf /var/lib/apt/lists/* \
    && find /etc/cloud/cloud.cfg.d -name '*.cfg' ! -name '*logging*' -delete
COPY cloud.cfg /etc/cloud/
COPY boot-id.service /etc/systemd/system/
RUN systemctl enable boot-id.service
