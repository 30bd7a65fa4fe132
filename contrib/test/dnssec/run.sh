#!/usr/bin/env bash
# Validates muster's signed answers with delv, unbound and BIND, with the trust anchors that "muster dnssec ds" prints. Every kind of
# answer must be secure, and must fail when one byte is changed on the way. Then the key is replaced under load.
# Usage: contrib/test/dnssec/run.sh MUSTER-BINARY
#
# Runs in a network namespace of its own, where one can be made.
set -euo pipefail
export LC_ALL=C
inside=''
if [ "${1-}" = --inside ]; then inside=yes; shift; fi
muster=$(realpath "$1")
cd "$(dirname "$0")/../../.."

need=()
for tool in unbound:unbound named:bind9 dig:bind9-dnsutils delv:bind9-dnsutils python3:python3-minimal curl:curl ip:iproute2; do
  command -v "${tool%%:*}" >/dev/null || need+=("${tool##*:}")
done
if [ ${#need[@]} -gt 0 ]; then
  # The packages would start their daemons on this host.
  policy=''
  [ -e /usr/sbin/policy-rc.d ] || { policy=/usr/sbin/policy-rc.d; printf '#!/bin/sh\nexit 101\n' >$policy; chmod +x $policy; }
  installed=0
  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"; } >&2 || installed=$?
  [ -z "$policy" ] || rm -f "$policy"
  [ $installed -eq 0 ] || exit $installed
fi

if [ -z "$inside" ] && unshare -n true 2>/dev/null; then exec unshare -n "contrib/test/dnssec/run.sh" --inside "$muster"; fi
[ -z "$inside" ] || ip link set lo up

tmp=$(mktemp -d)
pids=()
end() { local p; for p; do kill "$p" 2>/dev/null || true; done; for p; do wait "$p" 2>/dev/null || true; done; }
trap 'end ${pids[@]+"${pids[@]}"}; rm -rf "$tmp"' EXIT
trap 'exit 1' INT TERM
run() { local log=$tmp/$1.log; shift; "$@" >"$log" 2>&1 & pids+=($!); }

server=127.22.0.1 client=127.22.0.2 proxy=127.22.0.3 resolvers=127.0.0.1
passed=0 failed=0
is() { # is WHAT WANT GOT
  if [ "$2" = "$3" ]; then passed=$((passed + 1)); else failed=$((failed + 1)); echo "FAIL: $1: got '$3', want '$2'"; fi
}
within() { # within SECONDS WANT COMMAND...: sets got
  local end=$((SECONDS + $1)) want=$2; shift 2
  while got=$("$@" 2>/dev/null) || true; [ "$got" != "$want" ] && [ $SECONDS -lt $end ]; do sleep 0.1; done
  [ "$got" = "$want" ]
}

. contrib/test/dnssec/agents.sh
. contrib/test/dnssec/validators.sh
. contrib/test/dnssec/answers.sh
. contrib/test/dnssec/rollover.sh

start_server
start_client
start_validators
answers
planned_unbound
without_server
rollover
keys_are_kept

if [ "$failed" -gt 0 ]; then
  for log in "$tmp"/*.log; do printf -- '--- %s\n' "${log##*/}"; tail -n 15 "$log"; done
fi
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
