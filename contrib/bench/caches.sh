#!/usr/bin/env bash
# Prints the table "Caches in programs" of contrib/docs/reference/figures.md. It needs root, and takes about a minute.
# Usage: contrib/bench/caches.sh [MUSTER-BINARY]
#
# It runs in its own network and mount namespaces. Java, and a C program behind Debian's nscd, connect to a name 20 times
# a second. For the first second the name is NXDOMAIN, or has a dead address. The table shows for how long requests fail.
# The script exits with 1 if that is over 3 s with a setting that contrib/docs/use/lookups.md advises.
# shellcheck source=contrib/test/lib.sh
. "$(dirname "$0")/../test/lib.sh"
require gcc:gcc /usr/include/stdio.h:libc6-dev javac:default-jdk-headless curl:curl ip:iproute2 dig:bind9-dnsutils
setup "$@"

# Each row has a program, its setting, and whether the manual advises that.
rows=(
  'java||'
  'java|-Dsun.net.inetaddr.ttl=0 -Dsun.net.inetaddr.negative.ttl=0|'
  'java|-Dnetworkaddress.cache.ttl=0 -Dnetworkaddress.cache.negative.ttl=0|'
  'java|-Djava.security.properties=dns.security|advised'
  'nscd||'
  'nscd|negative-time-to-live hosts 0|advised'
)
printf '%s\n' networkaddress.cache.ttl=0 networkaddress.cache.negative.ttl=0 >"$tmp/dns.security"

# The agent's HTTP port stands in for the living instance.
living=127.0.0.1
dead=127.0.0.2

# The package is not installed, because it would cache this host's lookups.
download_nscd() { (cd "$tmp" && apt-get download -qq -o APT::Sandbox::User=root nscd >&2); }

# register SERVICE ADDRESS STATUS
register() {
  curl -fsS --noproxy '*' -o /dev/null -X PUT "http://$living:8080/v1/catalog/register" -d @- <<EOF
{"Node": "$1", "Address": "$2", "Service": {"Service": "$1"}, "Check": {"Name": "up", "ServiceID": "$1", "Status": "$3"}}
EOF
}

# run_java NAME SETTING and run_nscd NAME SETTING become a client, which prints a line for each failed request.
run_java() {
  # shellcheck disable=SC2086 # a setting can be several flags
  exec java $2 Client "$1"
}

run_nscd() {
  { cat nscd/etc/nscd.conf; echo "$2"; } >"$1.conf"

  # Each nscd has its own socket and cache, and ends with its client.
  # shellcheck disable=SC2016 # the inner shell expands it
  exec unshare --mount sh -ec '
    mount -t tmpfs none /var
    mkdir -p /var/run/nscd /var/cache/nscd
    setpriv --pdeathsig KILL nscd/usr/sbin/nscd --foreground --config-file "$1.conf" >>nscd.log 2>&1 &
    until [ -S /var/run/nscd/socket ]; do sleep 0.1; done
    exec ./glibc "$1"' sh "$1"
}

# stamp puts the time in milliseconds before each line.
stamp() {
  local line
  while read -r line; do echo "$(now_ms) $line"; done
}

# start_client SERVICE PROGRAM SETTING: starts a client, and repairs its service a second after the first failure.
start_client() {
  "run_$2" "$1.service.consul" "$3" 2> >(stamp >"$1.log") &
  await 30 "a failed request for $1" grep -E 'UnknownHost|not known|refused' "$1.log"

  sleep 1
  register "$1" $living passing
}

# failed_for SERVICE: prints the seconds from the first failed request to the last.
failed_for() { awk 'NR == 1 { first = $1 } END { printf "%.0f", ($1 - first) / 1000 }' "$1.log"; }

if [ -z "$isolated" ]; then
  download_nscd || { apt-get update -qq && download_nscd; }
  dpkg -x "$tmp"/nscd_*.deb "$tmp/nscd"
  gcc -O -o "$tmp/glibc" contrib/bench/programs/client.c
  javac -d "$tmp" contrib/bench/programs/Client.java
fi
isolate --net --mount || fail 'this machine allows no namespaces'

cd "$tmp"
echo "nameserver $living" >resolv.conf
mount --bind resolv.conf /etc/resolv.conf

spawn muster "$MUSTER" agent -dev -bind $living -dns-port 53 -http-port 8080
is $living dig +short @$living consul.service.consul >&2

for i in "${!rows[@]}"; do
  IFS='|' read -r program setting _ <<<"${rows[i]}"

  register "empty-$i" $living critical
  register "dead-$i" $dead passing
  start_client "empty-$i" "$program" "$setting"
  start_client "dead-$i" "$program" "$setting"
done
supervise sleep 45 # longer than each cache

clients=$(($(jobs -pr | wc -l) - 1)) # one job is the agent
[ "$clients" = $((2 * ${#rows[@]})) ] || fail 'a client has ended'

echo '| program | setting | after NXDOMAIN | after a dead address |'
echo '|---|---|---|---|'
for i in "${!rows[@]}"; do
  IFS='|' read -r program setting advised <<<"${rows[i]}"

  after_empty=$(failed_for "empty-$i")
  after_dead=$(failed_for "dead-$i")
  echo "| $program | ${setting:-none} | $after_empty s | $after_dead s |"

  if [ -n "$advised" ] && ((after_empty > 3 || after_dead > 3)); then
    fail "$program keeps old answers with $setting"
  fi
done
