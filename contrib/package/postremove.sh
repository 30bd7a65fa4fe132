#!/bin/sh
# Runs after the files are removed. $1 is "remove", "upgrade" or "purge" (deb), 0 or 1 (rpm).
# Only a purge removes the state. The user always stays, because it may own other files.
set -e
if [ "$1" = purge ]; then
  # This file of `muster consul switch` keeps Consul from starting, and would keep a new muster from starting too.
  if grep -qsF '"/var/lib/muster-switch/' /etc/muster.d/zz-switch.json; then
    rm /etc/muster.d/zz-switch.json
  fi
  rm -rf /var/lib/muster /var/lib/muster-switch /var/log/muster
  # The credentials from `muster init` and `muster enroll` belong to that state.
  rm -f /etc/muster.d/enrolment.json /etc/muster.d/tokens/host.token /etc/muster.d/tokens/management.token
  rmdir /etc/muster.d/tokens /etc/muster.d 2>/dev/null || true
fi
case "$1" in
remove | purge | 0)
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
  fi
  ;;
esac
