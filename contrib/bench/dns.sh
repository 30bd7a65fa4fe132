#!/usr/bin/env bash
# Measures the cost of muster's DNS, compared with a bare echo, Knot DNS, NSD and Unbound.
#
#   contrib/bench/dns.sh [-quick] [-workloads a1k,srv] [-json FILE] [-help for more]
#   contrib/bench/dns.sh -client [-rows a,a100] [-states calm,no-servers] [-edges none] [-period 150ms] [-rounds 1] [-json FILE]
#
# Prints a table of server CPU time per query (user and system, all
# threads) and queries per second, with ratios to the echo, for each workload:
#
#   a1k       1,000 names x 3 A, queried with EDNS
#   a100k     10,000 services x 10 A, queried at random
#   srv       1,000 names x 3 SRV with their addresses
#   cookie    a1k with a valid cookie
#   subnet    a1k with a client subnet
#   quiet     a1k at 1,000 queries a second, and one query at a time
#   forwarded 1,000 outside names from the cache
#   uncached  outside names, each new; the upstream is a Knot DNS on the load's CPU
#   nxdomain  random unknown names
#   tcp       a1k over TCP
#   dot       a1k over TLS; the echo shows the cost of a bare TLS record
#   doh       a1k over HTTPS, beside the same echo
#   churn     a1k while 100 health changes a second go through muster's HTTP API
#
# a1k and a100k are also measured under half of each server's own full load
# (dnsperf -Q), with latency: 1,000 more queries per second, timed from just before the
# send to the kernel's receive timestamp.
#
# For uncached, dot and doh it also prints a profile of muster's CPU time.
#
# Every figure is the median of three rounds that alternate between the servers;
# ratios are the medians of the rounds' ratios. Each server has one worker and
# one CPU, the load has another. Everything uses free ports on
# loopback. Absolute figures say little on a shared machine: compare ratios of one run.
#
# With -client it prints a matrix instead: each kind of name at a client agent, in each state of its cluster.
# A cell is the CPU time per query as a multiple of a plain A query at a calm client, with the share of path="slow".
# dns/matrix_cells.go lists the rows. The states are:
#
#   calm, no-servers      with its server, and after that has died
#   release               calm, with the last release
#   knot                  Knot DNS with the same addresses. For a100 it sends only TC
#   consul, consul-cache  a Consul client with its servers' time, without and with use_cache
#   enrolled, token       a cluster from muster init, without and with a DNS token that hides a node; no dc2
#   signed                DNSSEC is on, and the queries have DO
#   brake, slow-start     two thirds of the instances have failed, or have just recovered
#   announced             no server, and another client announces a failure
#   two-servers           calm, with two name servers
#   no-majority           at one of two servers, after the other has died
#   restart               the client has restarted and has not reached a server; after 5 s its copy is stale
#   churn                 100 health changes a second in the services that are asked for
#
# After the matrix come the trials of -edges, each for this tree and for the last release:
#
#   flood     other names, while an expensive one overflows the slow path
#   change    the first query after one of 100 instances has changed
#   flapping  10,000 services without servers, while an instance of another fails and recovers every second
#   lone      one query at a time, and 1,000 a second, beside Knot DNS
#   memory    invented names that a template answers. It takes five minutes for each program
#
# RELEASE names the program of the last release. Without it, that is built from the history.
# Consul is $CONSUL, or comes from PATH or conda-forge. CONSUL=none leaves it out.
#
# SERVER_CPU and LOAD_CPU (default 0 and 1) choose the CPUs. MUSTER names a
# binary to measure instead of a build of this tree.
. "$(dirname "$0")/../test/lib.sh"
require dnsperf:dnsperf knotd:knot nsd:nsd unbound:unbound h2load:nghttp2-client gcc:gcc taskset:util-linux \
  /usr/include/stdio.h:libc6-dev /usr/include/openssl/ssl.h:libssl-dev
setup ''
build ./contrib/bench/load ./contrib/bench/dns
gcc -O2 -pthread -o "$tmp/build/echo" contrib/bench/echo/*.c -lssl -lcrypto

if [[ " $* " == *' -client '* ]]; then
  release=${RELEASE:-$(program_of_release "$last_release")}
  set -- -net "$(random_net)" -release "$release" "$@"
  if [ "${CONSUL:-}" != none ]; then
    consul=${CONSUL:-$(conda_program consul)} || skip 'Consul, which cannot be installed'
    set -- -consul "$consul" "$@"
  fi
fi
supervise taskset -c "${LOAD_CPU:-1}" "$tmp/build/dns" -dir "$tmp" \
  -muster "$MUSTER" -echo "$tmp/build/echo" -load "$tmp/build/load" -core "${SERVER_CPU:-0}" "$@"
