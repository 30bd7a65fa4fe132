#!/usr/bin/env bash
# Injects faults into a cluster and counts what its users notice.
#
#   contrib/cluster/chaos.sh [-kills 20] [-restarts 1] [-deaths 20] [-outages 1] [-operations 0] [-help for more]
#
# It runs three servers and two clients as local processes (Linux only), on a random network in 127.0.0.0/8 unless -net names one.
# Every agent gets a DNS query every 2 ms, and keys are written one by one through the running agents. The flags say how often:
#
#   -kills       the leader gets SIGKILL, and restarts once there is a new leader.
#   -restarts    every agent gets SIGINT and restarts, in random order. The first client gets SIGTERM and SIGKILL
#                instead, neither of which makes it leave.
#   -deaths      a client with a service is killed, and restarts once no agent returns the service.
#   -outages     all servers are killed at once, and restart after -pause.
#   -operations  an operator makes the changes of contrib/docs/run/servers.md, which takes over a minute: two more servers, renamed
#                servers, one refused and several accepted leaves, a replaced server, gossip encryption, TLS, a reload with
#                keys that need a restart, and a rolling restart. Every second round turns encryption and TLS off again.
#
# It prints a table and one line of JSON:
#
#   cluster formed in    time from the first start until three servers vote and five agents answer.
#   leaders killed       the longest time without an acknowledged write around each kill.
#   stable client        it has the only instances of three services (TTL, interval and hold check), and a lock for each.
#                        "dropped" counts failed queries for them on any agent. Wanted: 0, and no lock lost.
#                        A restart that takes over a second is repeated.
#   clients killed       time from the kill until no other agent returns the client's service.
#   operations           their number, and the duration of each.
#   queries              "failed" means no good answer within 1 s from an agent that is up. An agent is up from its
#                        first answer until it is stopped or killed. Wanted: 0.
#   writes               "lost" means acknowledged but missing at the end. Wanted: 0. An unacknowledged write usually
#                        went through an agent that died.
#
# It exits with 1 if a query failed, a write or a lock was lost, or fewer faults happened than requested. Durations depend on the
# machine's load and are only checked with -within. -seed repeats the random choices of an earlier run.
#
# MUSTER names a binary to use instead of a build of this tree. After a failure, the last line says where data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"
keep_logs=yes
setup ''
build ./contrib/cluster/chaos

mkdir "$tmp/agents"
supervise "$tmp/build/chaos" -muster "$MUSTER" -dir "$tmp/agents" "$@"
