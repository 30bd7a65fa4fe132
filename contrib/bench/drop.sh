#!/usr/bin/env bash
# Measures how fast a failing instance leaves DNS, what callers lose, and what checks cost, beside other programs.
#
#   contrib/bench/drop.sh [-parts failures,cost,incidents,spread] [-trials 21] [-cost-for 30s] [-help for more]
#
# Each program runs three servers and two clients as local processes (Linux only, in 127.0.0.0/8). The first two parts are
# the default, and take about eight minutes.
#
# failures: One of three instances answers with 503, recovers, is killed, and hangs. The table shows the time until another
# agent's DNS changes. The checks run every second, and every 10 s.
#
# cost: A client runs 20 and 1,000 HTTP checks at both intervals. The table shows its CPU time.
#
# incidents: Services go through the partial, short and shared failures of drop/incidents.go, all at the same time. The table
# shows what callers lose with muster's default check, with Consul at 10 s, and behind HAProxy with its own check. Callers
# resolve with glibc through dnsmasq. This part needs root and a free core, and takes six minutes. "-incidents half,slow"
# picks some. If the row "nothing fails" loses requests, the machine is too busy, and the run fails. The JSON has the causes.
#
# spread: Only this tree runs. Twenty instances of one service, each a process, have one of these -kinds of check:
#
#   plain     by HTTP every 10 s, with default settings
#   interval  by TCP every 100 ms
#   hold      by TCP every 2 s, and immediately when a held connection closes
#   pid       by TCP every 2 s, and immediately when the process exits
#
# Instances are killed one at a time, -drops times for each kind: first without load, then while the agents together get -load
# more queries per second for the service. Then -flips checks of another service each change their status every second,
# for -flip-for. Throughout, every agent gets a query for the service every 2 ms. The table shows the time until no agent
# returns the dead instance, both from its death and from its detection by the probe, and the time until a restarted instance
# is back. It also has the agents' own metrics for this, and how many raft log entries the flips caused.
#
# The last line is JSON. The script exits with 1 if DNS did not change. In spread it also does if an answer was lost or a
# dead instance reappeared, and with -strict if a target was missed. The times depend on the machine's load.
#
# MUSTER and RELEASE name programs to measure instead of builds of this tree and of the last release. Consul is $CONSUL, or
# comes from PATH or conda-forge. An empty RELEASE or CONSUL leaves that program out. After a failure, data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"
keep_logs=yes
setup ''

with_incidents=''
[[ $* != *incidents* ]] || with_incidents=yes

# build_with_glibc builds a benchmark whose lookups all call getaddrinfo.
build_with_glibc() { CGO_ENABLED=1 go build -trimpath -tags netcgo -o "$tmp/build/" ./contrib/bench/drop; }

# use_resolver ADDRESS: makes glibc ask only that name server, within the script's mount namespace.
use_resolver() {
  echo "nameserver $1" >"$tmp/resolv.conf"
  mount --bind "$tmp/resolv.conf" /etc/resolv.conf

  echo 'hosts: dns' >"$tmp/nsswitch.conf"
  mount --bind "$tmp/nsswitch.conf" /etc/nsswitch.conf

  [ ! -d /run/nscd ] || mount -t tmpfs none /run/nscd
}

if [ -z "$isolated" ]; then
  if [ -n "$with_incidents" ]; then
    require gcc:gcc /usr/include/stdio.h:libc6-dev dnsmasq:dnsmasq-base haproxy:haproxy gunicorn:gunicorn
    build_with_glibc
  else
    build ./contrib/bench/drop
  fi

  RELEASE=${RELEASE-$(program_of_release $last_release)} || skip 'the last release, because it cannot be built'
  CONSUL=${CONSUL-$(conda_program consul)} || skip 'Consul, because it cannot be installed'
  export RELEASE CONSUL
fi

if [ -n "$with_incidents" ]; then
  isolate --net --mount -- "$@" || fail 'the part incidents needs namespaces, and this machine allows none'
  use_resolver 127.0.0.1
  set -- -resolver 127.0.0.1 "$@"
else
  isolate --net -- "$@" || true
fi

mkdir "$tmp/agents"
supervise "$tmp/build/drop" -muster "$MUSTER" -release "$RELEASE" -consul "$CONSUL" -dir "$tmp/agents" "$@"
