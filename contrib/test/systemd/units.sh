#!/usr/bin/env bash
# Tests both ways to port 53. The port answers whenever the agent runs, and no lookup waits for an agent that cannot run.
# run.sh runs it inside a container.
. "$(dirname "$0")/host.sh"

drop_in=/etc/systemd/system/muster.service.d/mistake.conf

# outcome prints what a client gets at port 53: a response code, "refused" or "timed out".
outcome() {
  { dig @127.0.0.1 +tries=1 +time=2 web.service.consul 2>&1 || [ $? = 9 ]; } | # 9 means no reply
    sed -n 's/.*status: \([A-Z]*\),.*/\1/p; s/.*connection \(refused\)$/\1/p; s/.*: \(timed out\)$/\1/p'
}

# make_mistake LINE...: restarts the agent with a drop-in that keeps it from starting.
make_mistake() {
  printf '%s\n' '[Service]' "$@" >$drop_in
  systemctl daemon-reload
  ! systemctl restart muster 2>/dev/null || fail "the agent starts with $*"
}

correct_mistake() {
  rm $drop_in
  systemctl daemon-reload
}

# comes_back waits until port 53 answers, which must need no command.
comes_back() {
  is 192.0.2.80 query_web
  is active systemctl is-active muster
}

# await_attempts COUNT: waits until systemd has tried to start the agent that many more times.
await_attempts() {
  local last
  for _ in $(seq "$1"); do
    last=$(property muster InvocationID)
    await 30 'another attempt' has_started_since "$last"
  done
}
has_started_since() { [ "$(property muster InvocationID)" != "$1" ]; }

# stays_down fails if the agent runs, or if anything is left that could start it.
stays_down() {
  is '' systemctl list-units --no-legend --state=active,activating,deactivating 'muster*'
  is refused outcome
  is '' systemctl list-jobs --no-legend
  is 0 property muster MainPID
}

# ends_by SIGNAL: sends the agent a signal, and waits for the next agent.
ends_by() {
  local last
  last=$(property muster InvocationID)
  kill "-$1" "$(property muster MainPID)"
  await 30 "a restart after SIG$1" has_started_since "$last"
  await 30 'the next agent runs' systemctl is-active muster
}

socket_inode() { ss -Hlnte src 127.0.0.1:53 | grep -o 'ino:[0-9]*'; }

# test_way WAY OUTCOME: tests the way to port 53 that is set up. Clients get OUTCOME while muster rejects its input.
test_way() {
  local inode mistake

  step "$1: restarts and crashes keep the sockets"
  inode=$(socket_inode)
  without_outage systemctl restart muster
  ends_by KILL
  ends_by QUIT # Go then exits as after a panic
  is "$inode" socket_inode

  step "$1: a stop frees the port, and a query starts no agent"
  systemctl stop muster
  stays_down
  systemctl start muster
  [ "$(query_web)" = 192.0.2.80 ] || fail 'no answer after a start'

  step "$1: a wrong setting, without a fallback"
  configure '"strict_service_files": true, "ports": {"http": "eighty"}'
  ! systemctl restart muster 2>/dev/null || fail 'the agent starts with a wrong setting'
  is "$2" outcome
  configure "$(service 80)"
  comes_back

  step "$1: a wrong flag, for more starts than systemd's default limit"
  make_mistake ExecStart= 'ExecStart=/usr/bin/muster agent -no-such-flag'
  is "$2" outcome
  await_attempts 7
  correct_mistake
  comes_back

  for mistake in SupplementaryGroups=no-such-group ReadWritePaths=/no/such/path EnvironmentFile=/no/such/file \
    ExecStartPre=/no/such/program; do
    step "$1: $mistake"
    make_mistake $mistake
    await 30 'the port is free' port_is_free
    is refused outcome
    correct_mistake
    comes_back
  done
}

step 'port 53 as run/install.md recommends'
dpkg -i /packages/new/*.deb >/dev/null
configure "$(service 80)"
mkdir -p "${drop_in%/*}" /etc/systemd/system.conf.d
# The default limit is five starts in 10 s, which a slow machine would never reach.
printf '[Manager]\nDefaultStartLimitIntervalSec=1h\n' >/etc/systemd/system.conf.d/limit.conf
systemctl daemon-reload
systemctl -q enable --now muster
from_manual run/install.md port53.json
is 192.0.2.80 query_web

test_way '"dns": 53' refused

step 'the change to the socket unit'
rm /etc/muster.d/port53.json
from_manual run/install.md muster-dns.socket
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer after the change'
is active systemctl is-active muster-dns.socket
is 192.0.2.80 dig_at 127.0.0.1 web.service.consul

test_way 'the socket unit' SERVFAIL

step 'the agent starts when a missing path comes late'
make_mistake ReadWritePaths=/srv/late
await_attempts 2
mkdir /srv/late
comes_back

step 'a stop ends the attempts'
make_mistake SupplementaryGroups=no-such-group
systemctl stop muster
correct_mistake
stays_down

step 'a stop that fails starts no agent'
systemctl start muster
is inactive property muster-retry ActiveState
printf '[Service]\nKillSignal=SIGKILL\n' >$drop_in
systemctl daemon-reload
systemctl stop muster
is failed property muster ActiveState
stays_down
correct_mistake
systemctl start muster

step 'the watchdog replaces an agent that hangs'
printf '[Service]\nWatchdogSec=3\n' >$drop_in
systemctl daemon-reload
systemctl restart muster
ends_by STOP
correct_mistake
systemctl restart muster
comes_back

step 'the change back to "dns": 53'
systemctl -q disable muster-dns.socket
from_manual run/install.md port53.json
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer after the change'
is inactive property muster-dns.socket ActiveState
echo 'units passed'
