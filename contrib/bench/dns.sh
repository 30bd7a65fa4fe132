#!/usr/bin/env bash
# Measures the cost of muster's DNS, compared with a bare echo, Knot DNS, NSD and Unbound.
#
#   contrib/bench/dns.sh [-quick] [-workloads a1k,srv] [-json FILE] [-help for more]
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
# SERVER_CPU and LOAD_CPU (default 0 and 1) choose the CPUs. MUSTER names a
# binary to measure instead of a build of this tree.
. "$(dirname "$0")/../test/lib.sh"
require dnsperf:dnsperf knotd:knot nsd:nsd unbound:unbound h2load:nghttp2-client gcc:gcc taskset:util-linux \
  /usr/include/stdio.h:libc6-dev /usr/include/openssl/ssl.h:libssl-dev
setup ''
build ./contrib/bench/load ./contrib/bench/dns
gcc -O2 -pthread -o "$tmp/build/echo" contrib/bench/echo/*.c -lssl -lcrypto

supervise taskset -c "${LOAD_CPU:-1}" "$tmp/build/dns" -dir "$tmp" \
  -muster "$MUSTER" -echo "$tmp/build/echo" -load "$tmp/build/load" -core "${SERVER_CPU:-0}" "$@"
