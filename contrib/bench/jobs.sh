#!/usr/bin/env bash
# Measures the CPU time of jobs that grow with a host or a catalog, at a usual size and at ten times that, beside Consul.
# It takes about ten minutes.
#
#   contrib/bench/jobs.sh [-jobs REGEXP]
#
# Each job and size gets a new cluster of one server and one client. The CPU time is that of both agents, their
# scripts and the job's commands. The script fails if ten times the size costs muster more than twenty times as much.
#
# MUSTER names a binary to measure instead of a build of this tree. Consul is $CONSUL, or comes from PATH or conda-forge.
# CONSUL=none leaves it out. Everything listens on loopback (Linux only).
. "$(dirname "$0")/../test/lib.sh"
case ${CONSUL:-} in '' | none) ;; *) CONSUL=$(realpath "$CONSUL") ;; esac
setup ''
build ./contrib/bench/jobs

consul=${CONSUL:-$(conda_program consul)}
[ "$consul" != none ] || consul=''
supervise "$tmp/build/jobs" -dir "$tmp" -net "$(random_net)" -muster "$MUSTER" -consul "$consul" "$@"
