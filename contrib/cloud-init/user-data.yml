#cloud-config
# Enrolls a new Debian or Ubuntu host at its first boot. The manual's run/automation.md explains it.
# Replace the three words between @ signs, and the service.

write_files:
  # A file keeps the invitation out of command lines and logs. It is on disk, because cloud-init may reboot before runcmd.
  - path: /root/muster-invitation
    permissions: "0600"
    content: "@INVITATION@"

  - path: /root/muster-services.json
    permissions: "0600"
    content: |
      {"services": [{"name": "web", "port": 8080, "check": {"http": "/"}}]}

  # A host that shuts down leaves the cluster, so that it counts as no failure. A restart of the agent changes nothing.
  - path: /etc/systemd/system/muster-leave.service
    content: |
      [Unit]
      Description=Drain this host and leave the muster cluster at shutdown
      # Units stop in reverse order, so the agent and the host's services still run.
      After=muster.service multi-user.target

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStop=/bin/sh -c 'if systemctl is-system-running | grep -qx stopping; then muster drain -reason shutdown; fi'

      [Install]
      WantedBy=multi-user.target

runcmd:
  - |
    set -e

    curl -fsSL --retry 60 --retry-delay 5 --retry-all-errors -o /var/cache/muster.deb '@PACKAGE_URL@'
    echo '@PACKAGE_SHA256@  /var/cache/muster.deb' | sha256sum -c
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 /var/cache/muster.deb

    install -g muster -m 0640 /root/muster-services.json /etc/muster.d/services.json
    # After a reboot, the host also finds servers that are newer than its invitation.
    echo '{"rejoin_after_leave": true}' | install -g muster -m 0640 /dev/stdin /etc/muster.d/rejoin.json

    # The wait is longer than the invitation's -revoke-after, because a former host may still have this name.
    muster enroll -if-needed -wait 1h -invitation-file /root/muster-invitation
    rm /root/muster-invitation /root/muster-services.json
    systemctl enable --now --no-block muster-leave.service
