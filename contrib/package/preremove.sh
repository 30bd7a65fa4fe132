#!/bin/sh
# Runs before the files are removed. $1 is "remove" (deb) or 0 (rpm). Anything else is an upgrade, which restarts afterwards.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
# The host's resolver would otherwise keep forwarding to a closed port.
muster resolver undo || true # it prints the remaining manual steps
if [ -d /run/systemd/system ]; then
  systemctl -q --no-reload --runtime disable muster-dns.socket # postinstall.sh may have enabled it
  systemctl disable --now muster-enroll.service
  systemctl stop muster-return.service muster-drain.service muster-leave.service
  systemctl disable --now muster-dns.socket muster.service muster-containers.service
fi
