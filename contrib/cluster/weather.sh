#!/usr/bin/env bash
# Puts a cluster through network faults, outages and a lack of CPU, and prints how long DNS answers were wrong.
#
#   contrib/cluster/weather.sh [-run REGEXP] [-parallel N] [-wide] [-prefer reachable|local|none] [-other PROGRAM -other-on servers|clients|half|all]
#
# Each event gets a new cluster of three servers and eight clients. Each host is a network namespace on one bridge. Each client has
# an instance of "web" with an HTTP check, and a lock. The script asks the DNS of every running agent 20 times a second.
#
#   dead answered     from the death of a host or an instance until the last answer with it, on the slowest agent
#   healthy missing   how long a healthy instance was missing, on the worst agent
#   locks lost        of hosts that stayed alive
#
# A second table has the incidents of availability zones; -run zone selects them. Each of three zones has a server and two clients.
# "web" runs in all, and "api" in two. For 40 s, each client asks its own agent five times a second, connects to the first address,
# and gives up after 2 s. -prefer names the agents' key, such as prefer_local. The limits apply only with prefer_reachable everywhere.
#
#   requests lost     of the hosts that stayed alive
#   healthy missing   after the network has healed. With 2 % loss, from the start
#
# -other runs another release on some hosts. "half" is every second host. The script exits with 1 if a figure is over its limit.
# -wide adds 6 s to each deadline and 3 % to the lost requests, for a shared machine. A missing healthy instance or a lost lock still fails.
# It takes about 20 minutes with -parallel 1, and needs root.
# MUSTER names a binary to use instead of a build of this tree. After a failure, the last line says where data and logs are kept.
. "$(dirname "$0")/../test/lib.sh"
require ip:iproute2 nft:nftables
keep_logs=yes
setup ''
build ./contrib/cluster/weather

mkdir "$tmp/agents"
supervise "$tmp/build/weather" -muster "$MUSTER" -dir "$tmp/agents" "$@"
