# The images that the workers are reinstalled with. They have the agent, and the image of the
# workload, which is in no registry.
FROM hostformat-node:cloud-init AS good
COPY agent /opt/bin/hostformat-agent
COPY web.tar /opt/
COPY *.service *.timer /etc/systemd/system/
RUN systemctl enable web-image.service

# This one boots, and never joins the cluster.
FROM good AS broken
RUN ln -sf /bin/false "$(command -v kubelet)"
