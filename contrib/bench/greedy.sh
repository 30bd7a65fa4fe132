#!/usr/bin/env bash
# Measures what one greedy program does to a cluster of three small servers and six clients, beside Consul.
#
#   contrib/bench/greedy.sh [-for 20s] [-rows lists,watchers,overwrites,fills,dns,sessions,restart] [-cores 0.25]
#
# Each row gets a new cluster. Meanwhile a check fails and recovers again and again, each client renews a session, and the leader answers DNS.
# Wanted: a failure is in DNS within 1 s and a recovery within 2 s, with no election, no lost session and no dead server.
# A server above its memory is killed. The limit on its CPU needs root and cgroups (Linux only).
#
# MUSTER names a binary to measure instead of a build of this tree. Consul is $CONSUL, or comes from PATH or conda-forge. CONSUL=none leaves it out.
. "$(dirname "$0")/../test/lib.sh"
setup ''
build ./contrib/bench/greedy

programs=("$MUSTER")
if [ "${CONSUL:-}" != none ]; then
  if consul=${CONSUL:-$(conda_program consul)}; then programs+=("$consul"); else skip 'Consul, which cannot be installed'; fi
fi
supervise "$tmp/build/greedy" -dir "$tmp" -net "$(random_net)" "$@" "${programs[@]}"
