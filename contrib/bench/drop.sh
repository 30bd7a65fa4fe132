#!/usr/bin/env bash
# Measures how fast a dead instance leaves the DNS answers of a whole cluster.
#
#   contrib/bench/drop.sh [-drops 200] [-kinds plain,interval,hold,pid] [-load 10000] [-flips 500] [-cost-for 1m] [-help for more]
#
# It runs three servers and two clients as local processes (Linux only, in 127.0.0.0/8). Twenty instances of one service,
# each a process, are spread over the agents. The agents watch their listening sockets and probe them:
#
#   plain     by HTTP every 10 s, with default settings
#   interval  by TCP every 100 ms
#   hold      by TCP every 2 s, and immediately when a held connection closes
#   pid       by TCP every 2 s, and immediately when the process exits
#
# Instances are killed one at a time, -drops times for each kind: first without load, then while the agents together get -load
# more queries per second for the service. Then -flips checks of another service each change their status every second,
# for -flip-for. Throughout, every agent gets a query for the service every 2 ms. Finally two clients get 100 plain checks each,
# one with disable_listener_watch, and their CPU time is compared for -cost-for.
#
# With -consul PROGRAM, a cluster of Consul then gets the plain checks, and each instance is killed once.
#
# It prints a table and one line of JSON. They show the time until no agent returns the dead instance, both from its death and from
# its detection by the probe, and the time until a restarted instance is back. It also prints the agents' own metrics for this,
# and how many raft log entries the flips caused.
#
# It exits with 1 if a drop did not happen, an answer was lost, or a dead instance reappeared. With -strict, a missed
# target also fails. The times depend on the machine's load.
#
# MUSTER names a binary to measure instead of a build of this tree. After a failure, the last line says where data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"
keep_logs=yes
setup ''
build ./contrib/bench/drop

mkdir "$tmp/agents"
supervise "$tmp/build/drop" -muster "$MUSTER" -dir "$tmp/agents" "$@"
