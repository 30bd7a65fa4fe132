#!/usr/bin/env bash
# Measures the cost of idle agents, and of servers with many clients.
#
#   contrib/bench/fleet.sh [-quiet 1m] [-settle 30s] [-writes 100] [-members N] [-followers 1000] [-instances N] [-json FILE] [-help for more]
#
# Builds muster from this tree, and the last release from git. Each runs a cluster of three servers and
# two clients as processes of this machine (Linux; addresses of 127.24.0.0/16), both at the same time. Prints a table of
#
#   CPU       CPU time during an idle minute, in percent of one core, and once more for
#             clients while -writes keys are written per second. With -members N, N more agents have joined by then, which
#             only gossip. Clients are then measured among them, too. 1,000 join within a minute on two cores and take 7 GB
#   RssAnon   resident memory at the end of that minute, without the pages of the program file, which
#             the kernel can drop, and which all processes of one program share
#   wake-ups  how often the kernel woke a thread of the process. Most of the CPU time of an idle process goes there
#
# Then -followers more clients read the servers' change feed, each with its own connection and address. They do
# nothing else. The table says how long a change takes to reach all of them, from before it is sent to a server over HTTP, and what
# happens when a server is killed.
#
# With -agents 100 as the first flag it starts so many real clients, each with five checked services. It measures their CPU time when idle,
# through a pause of the servers and at 100 changes of health a second. It then kills servers and clients, and registers 2,100 services
# at one agent. -parts selects among these. CONSUL names a Consul binary to measure afterwards. -enrolled adds a column for a
# cluster from `muster init`, with TLS, ACLs and encrypted gossip. A server's figures are the mean of the three. The traffic is
# all that passes the loopback interface, so other programs must not use it.
#
# With -enrolled as the first flag it shows what security costs. That is short for -agents 100 -enrolled -parts pause,changes
# -settle 20s, beside the last release. The four clusters run one after the other, in about six minutes. They need two
# cores that do nothing else.
#
# With -hosts as the first flag it measures what a client costs its host: idle, with checks, and among 10,000 instances that
# keep changing. This tree, the last release and the Consul that CONSUL names run side by side, for 20 minutes. CPU time is a
# multiple of Consul's. The figure for writes needs a TMPDIR on a disk.
#
# With -instances N it measures something else: how long a server and a client with N instances take to start, and what it
# takes to save and restore a snapshot of them.
#
# With -peers 500,1700 as the first flag it measures one real server and one real client among so many simulated clients:
# idle, at 100 changes of health a second, and through a pause of the server in which 500 checks fail.
#
# The kernel counts CPU time for each process separately. Other load on the machine still
# adds a few percent through the CPU caches.
#
# MUSTER names a binary to measure instead of a build of this tree.
# RELEASED names the binary to compare it with, or is "none".
. "$(dirname "$0")/../test/lib.sh"
case ${RELEASED:-} in '' | none) ;; *) RELEASED=$(realpath "$RELEASED") ;; esac
[ -z "${CONSUL:-}" ] || CONSUL=$(realpath "$CONSUL")
setup ''
echo "machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | sed -n 1p), $(uname -sr), $("$MUSTER" version | sed -n 1p), load average $(cut -d' ' -f1-3 /proc/loadavg)"
if [ "${1:-}" = -peers ]; then
  build ./contrib/bench/peers
  supervise "$tmp/build/peers" -muster "$MUSTER" -dir "$tmp/agents" "$@"
  exit
fi
build ./contrib/bench/fleet

case ${1:-} in
  -agents)
    RELEASED=${RELEASED:-none}
    set -- "$@" -consul "${CONSUL:-}"
    ;;
  -hosts)
    set -- -settle 70s -quiet 3m "$@" -consul "${CONSUL:-}"
    ;;
  -enrolled)
    set -- -agents 100 -parts pause,changes -settle 20s "$@"
    ;;
esac
RELEASED=${RELEASED:-$(program_of_release "$last_release")}
[ "$RELEASED" != none ] || RELEASED=''

supervise "$tmp/build/fleet" -muster "$MUSTER" -released "$RELEASED" -dir "$tmp/agents" "$@"
