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

  # After a reboot, the host also finds servers that are newer than its invitation.
  - path: /root/muster-rejoin.json
    permissions: "0600"
    content: |
      {"rejoin_after_leave": true}

  # At a shutdown, the instances leave DNS, then the services stop, and then the host leaves the cluster.
  # A host that has left counts as no failure. Units stop in the reverse order of their start.
  - path: /etc/systemd/system/muster-drain.service
    content: |
      [Unit]
      Description=Take this host out of DNS at shutdown
      # The services that these targets start keep running until the drain has ended.
      After=muster-leave.service multi-user.target default.target

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStop=/usr/local/sbin/muster-shutdown drain

      [Install]
      WantedBy=multi-user.target

  - path: /etc/systemd/system/muster-leave.service
    content: |
      [Unit]
      Description=Leave the muster cluster at shutdown
      # The agent, the host's resolver and the network keep running until the host has left.
      After=muster.service nss-lookup.target network.target

      [Service]
      Type=oneshot
      RemainAfterExit=yes
      ExecStop=/usr/local/sbin/muster-shutdown leave
      # The script waits up to five minutes for the services, and 30 s for the agent.
      TimeoutStopSec=6min

      [Install]
      WantedBy=multi-user.target

  - path: /usr/local/sbin/muster-shutdown
    permissions: "0755"
    content: |
      #!/bin/sh
      # The two steps of a shutdown. A restart of the agent or of the units changes nothing.
      [ "$(systemctl is-system-running)" = stopping ] || exit 0

      # A unit that can only stop after muster-leave.service is listed as "waiting".
      others_are_stopping() {
        systemctl list-jobs --no-legend | grep -v ' muster-leave\.service ' | grep -q ' stop  *running'
      }

      # Most services have no order against the agent, so systemd would stop them together with it.
      # No After= can put them all behind the agent, because the agent itself needs some of them.
      # Between two units, nothing is stopping for a moment. So the wait ends only after three such results in a row.
      await_services() {
        quiet=0
        end=$(($(date +%s) + 300))
        while [ "$(date +%s)" -lt "$end" ]; do
          if others_are_stopping; then quiet=0; else quiet=$((quiet + 1)); fi
          [ "$quiet" -lt 3 ] || return 0
          sleep 0.5
        done
      }

      case $1 in
        drain) muster drain -stay -reason shutdown ;;
        leave)
          await_services
          timeout 30 muster leave
          ;;
      esac

runcmd:
  - |
    set -e

    curl -fsSL --retry 60 --retry-delay 5 --retry-all-errors -o /var/cache/muster.deb '@PACKAGE_URL@'
    echo '@PACKAGE_SHA256@  /var/cache/muster.deb' | sha256sum -c
    DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=300 /var/cache/muster.deb

    install -g muster -m 0640 /root/muster-services.json /etc/muster.d/services.json
    install -g muster -m 0640 /root/muster-rejoin.json /etc/muster.d/rejoin.json

    # The wait is longer than the invitation's -revoke-after, because a former host may still have this name.
    muster enroll -if-needed -wait 1h -invitation-file /root/muster-invitation
    rm /root/muster-invitation /root/muster-services.json /root/muster-rejoin.json
    systemctl enable --now --no-block muster-drain.service muster-leave.service
