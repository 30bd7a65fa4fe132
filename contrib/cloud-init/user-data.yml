#cloud-config
# Enrolls a new Debian or Ubuntu host at its first boot. The manual's run/automation.md explains it.
# Replace the three words between @ signs, and the service.

write_files:
  # A file keeps the invitation out of command lines and logs.
  - path: /run/muster-invitation
    permissions: "0600"
    content: "@INVITATION@"

  - path: /run/muster-services.json
    permissions: "0600"
    content: |
      {"services": [{"name": "web", "port": 8080, "check": {"http": "/"}}]}

runcmd:
  - |
    set -e
    trap 'rm -f /run/muster-invitation /run/muster-services.json' EXIT

    curl -fsSL --retry 60 --retry-delay 5 --retry-all-errors -o /var/cache/muster.deb '@PACKAGE_URL@'
    echo '@PACKAGE_SHA256@  /var/cache/muster.deb' | sha256sum -c
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 /var/cache/muster.deb

    install -g muster -m 0640 /run/muster-services.json /etc/muster.d/services.json
    muster enroll -if-needed -wait 30m -invitation-file /run/muster-invitation
