#!/bin/sh
# The steps of a short-lived host, for the units muster-enroll, muster-return, muster-drain and muster-leave.
set -e

invitation=/etc/muster-invitation

# This runs at every boot, because a host that was off for too long is revoked, and must enroll again. A host that is
# still enrolled stays as it is, even if the invitation has expired since.
start() {
  # After a reboot, the host then also finds the servers that are newer than its invitation.
  settings=/etc/muster.d/short-lived.json
  [ -s $settings ] || echo '{"rejoin_after_leave": true}' | install -g muster -m 0640 /dev/stdin $settings

  muster enroll -if-needed -wait 10m -invitation-file $invitation

  # A setup that works stays, because somebody may have chosen it with flags of their own.
  muster resolver check >/dev/null 2>&1 || muster resolver apply || exit 3
}

# An agent that is revoked is not ready. One that somebody has stopped stays so, although enroll would start it.
watch() {
  while sleep 30; do
    if systemctl -q is-active muster && ! muster ready >/dev/null 2>&1; then
      muster enroll -if-needed -invitation-file $invitation || echo 'Trying again in 30 s.'
    fi
  done
}

# A restart of the agent or of the units must change nothing.
is_shutting_down() { [ "$(systemctl is-system-running)" = stopping ]; }

# A unit that can only stop after muster-leave.service is listed as "waiting".
others_are_stopping() {
  systemctl list-jobs --no-legend | grep -v ' muster-leave\.service ' | grep -q ' stop  *running'
}

# Most services have no order against the agent, so systemd would stop them together with it. No After= can put them all
# behind the agent, because the agent itself needs some of them.
#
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

case ${1-} in
  start) start ;;
  watch) watch ;;
  drain)
    is_shutting_down || exit 0
    muster drain -stay -reason shutdown
    ;;
  leave)
    is_shutting_down || exit 0
    await_services
    timeout 30 muster leave
    ;;
  *)
    echo "usage: $0 start|watch|drain|leave" >&2
    exit 2
    ;;
esac
