# shellcheck shell=bash disable=SC2034 # read by the scripts that source this
# Functions for the scripts beside this one. They set -euo pipefail and source this with MUSTER in the environment.
# $net (three numbers) is a loopback network of their own, $dir a directory; `also PID` has a process stopped at the end.
: "${MUSTER:?names the muster binary to run}"
net=127.$((1 + RANDOM % 250)).$((RANDOM % 256)) # other runs on this machine have others
dir=$(mktemp -d)
chmod 711 "$dir"
pids=()
also() { pids+=("$1"); }
finish() {
  local pid
  for pid in ${pids[@]+"${pids[@]}"}; do kill "$pid" 2>/dev/null || true; done
  for pid in ${pids[@]+"${pids[@]}"}; do wait "$pid" 2>/dev/null || true; done
  rm -rf "$dir"
}
trap finish EXIT
trap 'exit 143' INT TERM
fail() {
  local log
  echo "FAIL: $1" >&2
  for log in "$dir"/*.log; do echo "--- $log" >&2; tail -n 30 "$log" >&2; done
  exit 1
}
# until WHAT SECONDS COMMAND...: repeats a command until it succeeds.
until_ok() {
  local what=$1 end=$((SECONDS + $2)); shift 2
  until "$@" >/dev/null 2>&1; do
    [ $SECONDS -lt $end ] || fail "$what: not in time"
    sleep 0.1
  done
}
# packages COMMAND:PACKAGE...: installs from Debian what is not there, without starting its daemons.
packages() {
  local pair need=() policy=''
  for pair in "$@"; do
    command -v "${pair%%:*}" >/dev/null || [ -e "${pair%%:*}" ] || need+=("${pair##*:}")
  done
  [ ${#need[@]} -eq 0 ] && return
  if [ ! -e /usr/sbin/policy-rc.d ]; then
    policy=/usr/sbin/policy-rc.d
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"; } >&2 ||
    { rm -f $policy; fail "apt-get install ${need[*]}"; }
  rm -f $policy
}
