#!/usr/bin/env bash
# Builds the packages, installs the deb, has it answer on port 53 as its user, and removes it.
# Usage: contrib/test/package.sh MUSTER-BINARY. Needs root, and a machine without a muster package.
set -euo pipefail
export LC_ALL=C
if [ "${1-}" != --inside ]; then
  muster=$(realpath "$1")
  cd "$(dirname "$0")/../.."
  need=()
  for pair in systemd-analyze:systemd promtool:prometheus man:man-db zsh:zsh fish:fish rpm:rpm setpriv:util-linux dig:bind9-dnsutils; do
    command -v "${pair%%:*}" >/dev/null || need+=("${pair##*:}")
  done
  if [ ${#need[@]} -gt 0 ]; then
    # Their daemons are not to start on this host.
    policy=''
    if [ ! -e /usr/sbin/policy-rc.d ]; then
      policy=/usr/sbin/policy-rc.d
      printf '#!/bin/sh\nexit 101\n' >$policy && chmod +x $policy
    fi
    done=0
    { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}" >/dev/null; } || done=$?
    rm -f $policy
    [ $done -eq 0 ] || exit $done
  fi
  tmp=$(mktemp -d)
  trap 'rm -rf "$tmp"' EXIT
  contrib/package/build.sh "$muster" "$tmp"
  echo '-- completions in bash, zsh and fish'
  go test -count=1 -run '^TestCompletionInShells$' ./cmd/muster
  # Port 53 of a network of our own, where that can be made.
  enter=()
  if unshare -n -m true 2>/dev/null; then enter=(unshare -n -m); fi
  "${enter[@]}" "$0" --inside "$tmp"
  exit
fi

tmp=$2
cd "$(dirname "$0")/../.."
ip link set lo up 2>/dev/null || true
fail() { echo "FAIL: $1"; [ ! -e "$tmp/agent.log" ] || cat "$tmp/agent.log"; exit 1; }
! dpkg -s muster >/dev/null 2>&1 || fail 'a muster package is installed here; this test would remove it'
had_user=$(getent passwd muster || true)
agent=''
finish() {
  [ -z "$agent" ] || kill "$agent" 2>/dev/null || true
  rm -f /etc/muster.d/site.json
  dpkg --purge muster >/dev/null 2>&1 || true
  [ -n "$had_user" ] || userdel muster 2>/dev/null || true
}
trap finish EXIT

echo '-- alert rules'
promtool check rules contrib/prometheus/alerts.yml
promtool test rules contrib/prometheus/alerts_test.yml

echo '-- the manual page'
warnings=$(gunzip -c "$tmp/muster.1.gz" | MANWIDTH=100 man --warnings -l - 2>&1 >/dev/null)
[ -z "$warnings" ] || fail "man: $warnings"

echo '-- the rpm'
rpm -qlp "$tmp"/*.rpm >"$tmp/rpm.files"
for f in /usr/bin/muster /usr/lib/systemd/system/muster.service /etc/muster.d/muster.json /usr/share/zsh/site-functions/_muster; do
  grep -x "$f" "$tmp/rpm.files" >/dev/null || fail "$f is not in the rpm"
done

echo '-- install'
dpkg -i "$tmp"/*.deb
[ "$(stat -c %U:%G:%a /etc/muster.d/muster.json)" = root:muster:640 ] || fail 'rights of muster.json'
[ "$(stat -c %U:%G:%a /var/lib/muster)" = muster:muster:700 ] || fail 'rights of /var/lib/muster'
for f in bind/consul.conf dnsmasq/consul.conf unbound/consul.conf systemd-resolved/consul.conf services/api.json prometheus/alerts.yml grafana/muster.json; do
  [ -e "/usr/share/doc/muster/examples/$f" ] || fail "no example $f"
done
# Links of the pages lead to where things stand now, but for what only the source has.
while read -r link; do
  case $link in '' | http*:* | contrib/cluster/*) continue ;; esac
  [ -e "/usr/share/doc/muster/$link" ] || fail "pages link to $link, which the package does not have"
done < <(grep -oh '](\([^)# ]*\)' /usr/share/doc/muster/*.md | cut -c3- | sort -u)
muster validate /usr/share/muster/service.json /etc/muster.d >/dev/null || fail 'the configuration that is shipped'

[ ! -w /proc/sys/net/ipv4/ping_group_range ] || [ "$(cut -f2 /proc/sys/net/ipv4/ping_group_range)" = 2147483647 ] || fail 'ping is not allowed'

echo '-- units'
verdict=$(systemd-analyze verify muster.service muster-dns.socket muster-containers.service 2>&1) || fail "systemd-analyze: $verdict"
[ -z "$verdict" ] || fail "systemd-analyze: $verdict"
systemd-analyze security --offline=true --threshold=20 muster.service >"$tmp/security" || fail "$(tail -n 1 "$tmp/security")"
tail -n 1 "$tmp/security"

echo '-- start on port 53, with the rights that the unit gives'
cat >/etc/muster.d/site.json <<'JSON'
{"server": true, "bootstrap_expect": 1, "bind_addr": "127.0.0.1", "ports": {"dns": 53}, "service": {"name": "web", "address": "192.0.2.80"}}
JSON
command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/muster.service)
# shellcheck disable=SC2086 # the command is several words
setpriv --reuid muster --regid muster --init-groups --inh-caps -all,+net_bind_service --ambient-caps -all,+net_bind_service \
  --bounding-set -all,+net_bind_service --no-new-privs $command >"$tmp/agent.log" 2>&1 &
agent=$!
deadline=$((SECONDS + 20))
for how in +notcp +tcp; do
  until [ "$(dig @127.0.0.1 $how +short +tries=1 +time=1 web.service.consul 2>/dev/null)" = 192.0.2.80 ]; do
    [ $SECONDS -lt $deadline ] || fail "no answer on port 53 ($how)"
    sleep 0.1
  done
done
[ "$(ps -o user= -p "$agent" | tr -d ' ')" = muster ] || fail 'it does not run as its user'
kill "$agent"; wait "$agent" || fail "exit code $?"; agent=''

echo '-- remove, then purge'
resolved=/etc/systemd/resolved.conf.d/muster.conf
mkdir -p "$tmp/root/etc" "${resolved%/*}"
muster resolver apply --root "$tmp/root" --with resolved >/dev/null
cp "$tmp/root$resolved" "$resolved"
dpkg --remove muster
[ ! -e "$resolved" ] || fail 'the resolver still asks muster'
[ ! -e /usr/bin/muster ] && [ -e /etc/muster.d/muster.json ] && [ -e /var/lib/muster/node-id ] || fail 'remove took too much, or too little'
rm /etc/muster.d/site.json
dpkg --purge muster
[ ! -e /etc/muster.d ] && [ ! -e /var/lib/muster ] || fail 'purge left something'
echo 'packages passed'
