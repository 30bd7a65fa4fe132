#!/bin/sh
# Runs after the files are removed. $1 is "remove", "upgrade" or "purge" (deb), 0 or 1 (rpm).
# Only a purge removes the state. The user always stays, because it may own other files.
set -e
if [ "$1" = purge ]; then
  rm -rf /var/lib/muster
fi
case "$1" in
remove | purge | 0)
  if [ -d /run/systemd/system ]; then
    systemctl daemon-reload
  fi
  ;;
esac
