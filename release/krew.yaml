apiVersion: krew.googlecontainertools.github.com/v1alpha2
kind: Plugin
metadata:
  name: hostformat
spec:
  version: VERSION
  shortDescription: Replace hosts, and see what they are replaced with
  description: |
    Replaces the hosts of Machines, and follows, suspends and resumes that. It also shows which
    image and format each host would get, and what the webhook would deny.
  caveats: |
    For completion on Linux and macOS, run:
      cp "${KREW_ROOT:-$HOME/.krew}/store/hostformat/VERSION/kubectl_complete-hostformat" "${KREW_ROOT:-$HOME/.krew}/bin/"
  platforms:
