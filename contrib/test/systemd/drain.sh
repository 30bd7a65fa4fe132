#!/usr/bin/env bash
# Tests the lines of use/maintenance.md that drain another program's unit. The cluster is secure, and the unit has its own user.
# run.sh runs it inside a container.
. "$(dirname "$0")/host.sh"

in_dns() { dig_at 127.0.0.1 web.service.consul "$@"; }

step 'a unit with the lines of use/maintenance.md'
dpkg -i /packages/new/*.deb >/dev/null
muster init >/dev/null
echo '{"service": {"name": "web", "address": "192.0.2.80"}}' >/etc/muster.d/web.json
systemctl reload muster
{
  block_with /usr/share/doc/muster/use/maintenance.md ini ExecStartPost
  printf '%s\n' User=nobody 'ExecStart=sleep infinity' 'ExecStop=+sh -c "dig @127.0.0.1 -p 8600 web.service.consul >/run/last-answer"'
} >/etc/systemd/system/web.service
systemctl daemon-reload
systemctl start web
is 192.0.2.80 in_dns

step 'a stop drains the instance before the program ends, and a start ends the drain'
systemctl stop web
has NXDOMAIN /run/last-answer || fail "the instance was still in DNS: $(</run/last-answer)"
systemctl start web
is 192.0.2.80 in_dns

step 'maintenance outlasts a restart of the unit'
muster maint -enable -service web >/dev/null 2>&1
systemctl restart web
[ "$(response in_dns)" = NXDOMAIN ] || fail 'the restart has ended the maintenance'
muster maint -disable -service web >/dev/null
is 192.0.2.80 in_dns

step 'a drained unit starts while the agent is down'
for signal in TERM KILL; do
  systemctl stop web
  is NXDOMAIN response in_dns
  systemctl mask -q --runtime muster # or systemd would restart it
  kill "-$signal" "$(property muster MainPID)"
  is 0 property muster MainPID

  systemctl start web
  is active systemctl is-active web

  systemctl unmask -q --runtime muster
  systemctl start muster
  is 192.0.2.80 in_dns
done

step 'the unit restarts while the agent cannot start'
echo '{"strict_service_files": true, "ports": {"http": "eighty"}}' >/etc/muster.d/mistake.json
! systemctl restart muster 2>/dev/null || fail 'the agent starts with a wrong setting'
systemctl restart web
is active systemctl is-active web
rm /etc/muster.d/mistake.json
is 192.0.2.80 in_dns

step 'a drained unit starts while the agent stalls'
systemctl stop web
pid=$(property muster MainPID)
kill -STOP "$pid"
systemctl start --no-block web
sleep 7 # the stall
kill -CONT "$pid"
is active systemctl is-active web
is 192.0.2.80 in_dns

step 'the unit stops before the agent, as at a shutdown'
rm /run/last-answer
systemctl stop web muster
has NXDOMAIN /run/last-answer || fail "the instance was not drained: $(</run/last-answer)"
echo 'drain passed'
