# shellcheck shell=bash
# Functions for the test and benchmark scripts. A script sources this file and then calls setup.
#
# With pipefail, a reader that exits early fails the pipeline when the writer gets SIGPIPE.
# So never pipe into "grep -q", "grep -m" or "head". Use "has" and "sed -n 1p", which read all input.
set -euo pipefail

repo=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
script=$(realpath "$0")
PATH=$PATH:/usr/sbin:/sbin

# isolate passes the temporary directory to the script's second run. Other children must not inherit it.
isolated=${ISOLATED_TMP:+yes} tmp=${ISOLATED_TMP:-}
unset ISOLATED_TMP

# --- Start and exit

# setup [BINARY]: calls make_tmp and exports MUSTER. That is BINARY unless it is empty, else $MUSTER, else a build of this tree.
setup() {
  MUSTER=${1:-${MUSTER:-}}
  [ -z "$MUSTER" ] || MUSTER=$(realpath "$MUSTER")
  make_tmp
  if [ -z "$MUSTER" ]; then
    build ./cmd/muster
    MUSTER=$tmp/build/muster
  fi
  export MUSTER
}

# make_tmp changes to the repository's root, creates the directory $tmp and installs the cleanup.
# With keep_logs=yes, $tmp survives a failure. Otherwise a failure prints the end of each $tmp/*.log.
make_tmp() {
  cd "$repo"
  [ -n "$tmp" ] || tmp=$(mktemp -d "${TMPDIR:-/tmp}/muster-test.XXXXXX")
  chmod 755 "$tmp" # some daemons switch to their own user
  trap 'cleanup $? "$BASH_COMMAND"' EXIT
  trap 'exit 130' INT
  trap 'exit 143' TERM HUP
}

# at_exit FUNCTION: runs FUNCTION at exit, before background jobs are stopped. The last one registered runs first.
exit_hooks=()
at_exit() { exit_hooks=("$1" "${exit_hooks[@]}"); }

cleanup() {
  local status=$1 hook log keep=''
  [ "$BASHPID" = $$ ] || return 0 # a child that is killed right after its fork still has the trap
  set +e
  case $status in
    0 | 130 | 143) ;;
    *)
      [[ $2 == exit* ]] || echo "FAIL: exit status $status: $2" >&2
      keep=${keep_logs:-}
      for log in "$tmp"/*.log; do
        if [ -z "$keep" ] && [ -s "$log" ]; then { echo "--- ${log##*/}"; tail -n 30 "$log"; } >&2; fi
      done
      ;;
  esac
  for hook in "${exit_hooks[@]}"; do "$hook"; done
  stop_all
  if [ -n "$keep" ]; then
    rm -rf "$tmp/build"
    echo "data and logs are in $tmp" >&2
  else
    rm -rf "$tmp"
  fi
  exit "$status"
}

# isolate UNSHARE-FLAG... [-- ARGUMENT...]: restarts the script in new namespaces, where only the loopback interface exists.
# It returns 0 in that second run, in which $isolated is set, and 1 if this machine allows no namespaces.
# Install and download everything before the call.
isolate() {
  local unshare_flags=()
  if [ -n "$isolated" ]; then
    ip link set lo up
    return
  fi

  while [ "${1:---}" != -- ]; do
    unshare_flags+=("$1")
    shift
  done

  unshare "${unshare_flags[@]}" true 2>/dev/null || return 1
  ISOLATED_TMP=$tmp exec unshare "${unshare_flags[@]}" "$script" "${@:2}"
}

# --- Output

step() { printf -- '-- %s (%ss)\n' "$1" "$SECONDS"; }

fail() {
  echo "FAIL: $1" >&2
  exit 1
}

# skip WHAT: reports a test that cannot run here. The script goes on, but .ci/run fails the stage.
skipped=0
skip() {
  skipped=$((skipped + 1))
  echo "SKIPPED: $1"
  echo "SKIPPED: ${script#"$repo"/}: $1" >>"${SKIPPED_LOG:-/dev/null}"
}

# --- Programs

# require PROGRAM:PACKAGE...: installs the Debian package of each missing program. A PROGRAM with a leading slash is a file.
# Scripts take turns, because only one apt-get can run, and a program is there before its installation has ended.
require() { locked /usr/sbin install_missing "$@"; }
install_missing() {
  local pair missing=() policy=/usr/sbin/policy-rc.d status=0
  for pair; do
    case $pair in
      /*) [ -e "${pair%%:*}" ] ;;
      *) type -P "${pair%%:*}" >/dev/null ;;
    esac || missing+=("${pair##*:}")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  echo "installing ${missing[*]}" >&2
  # The policy keeps the packages from starting their daemons on this host.
  if [ -e $policy ]; then
    policy=''
  else
    printf '#!/bin/sh\nexit 101\n' >$policy
    chmod +x $policy
  fi
  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}"; } >/dev/null || status=$?
  [ -z "$policy" ] || rm -f "$policy"
  [ "$status" = 0 ] || fail "apt-get install ${missing[*]}"
}

# require_test_programs installs the programs that Go tests get from testenv.Program, and asks for those tests.
require_test_programs() {
  require dig:bind9-dnsutils curl:curl jq:jq ip:iproute2 node:nodejs zsh:zsh fish:fish dbus-daemon:dbus-daemon \
    unbound:unbound dnsmasq:dnsmasq-base gcc:gcc /usr/include/stdio.h:libc6-dev
  export MUSTER_TEST_PROGRAMS=1
}

# The argument of require for a busybox that runs in an empty image. Other packages bring a dynamic one under the same name.
# shellcheck disable=SC2034 # the container tests read it
static_busybox=/usr/share/doc/busybox-static/copyright:busybox-static

# conda_program NAME [VERSION]: prints the path of a program that Debian lacks. If it is not in PATH, it is installed from conda-forge into $tmp.
conda_program() {
  type -P "$1" && return
  micromamba create -q -y -p "$tmp/conda-$1" -c conda-forge "$1${2:+==$2}" >&2 || return 1
  echo "$tmp/conda-$1/bin/$1"
}

# require_node puts Node.js 26 or later in PATH. Debian's is older, so it may have to come from conda-forge, into $tmp.
require_node() {
  node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2>/dev/null && return
  micromamba create -q -y -p "$tmp/conda-node" -c conda-forge 'nodejs=26' >&2 || fail 'install Node.js 26, or micromamba'
  PATH=$tmp/conda-node/bin:$PATH
}

# build PACKAGE...: builds Go programs into $tmp/build. The flags are those of a release, so that all builds share cached objects.
build() { CGO_ENABLED=0 go build -C "$repo" -trimpath -o "$tmp/build/" "$@"; }

# The commit of the last release. No script builds an earlier one: contrib/test/stored has their data instead.
# shellcheck disable=SC2034 # for the scripts that source this file
last_release=40ce8272

# build_release COMMIT DIR: unpacks a release from the history into a new directory, and builds DIR/muster.
build_release() {
  mkdir -p "$2"
  git -C "$repo" archive "$1" | tar -C "$2" -x || return
  has_no 'hashicorp/raft v1\.8\.0' "$2/go.mod" || fail "$1 pins raft 1.8.0; see \"Building an earlier release\""

  CGO_ENABLED=0 go build -C "$2" -trimpath -o muster ./cmd/muster
}

# program_of_release COMMIT: prints the path of a release's program. It builds that from the history, once for each $BUILD_DIR.
program_of_release() {
  local programs=${BUILD_DIR:-$tmp/build}/releases tree=$tmp/build/tree-$1
  if [ ! -x "$programs/$1" ]; then
    mkdir -p "$programs"
    build_release "$1" "$tree" || return
    cp "$tree/muster" "$programs/$1.$$"
    mv "$programs/$1.$$" "$programs/$1"
  fi
  echo "$programs/$1"
}

# --- Processes

# random_net prints the first three octets of a loopback network, so that concurrent runs do not collide.
random_net() { echo "127.$((1 + RANDOM % 250)).$((RANDOM % 256))"; }

# spawn NAME COMMAND...: starts a background job that logs to $tmp/NAME.log. Its pid is $! afterwards.
spawn() { "${@:2}" >>"$tmp/$1.log" 2>&1 & }

# start_agent NAME ADDRESS FLAG...: spawns an agent with the default ports and the data directory $tmp/NAME.
start_agent() { spawn "$1" "$MUSTER" agent -node "$1" -bind "$2" -client "$2" -data-dir "$tmp/$1" "${@:3}"; }

# locked PATH COMMAND...: runs a command while it holds a lock on an existing file or directory.
locked() {
  {
    flock 9
    "${@:2}" 9<&-
  } 9<"$1"
}

# supervise COMMAND...: runs a command to its end. Bash delays traps during a foreground command, but not during "wait".
supervise() {
  "$@" &
  wait $! || exit
}

# stop PID... sends SIGTERM to background jobs and waits for them. crash PID... sends SIGKILL.
stop() { signal_and_wait TERM "$@"; }
crash() { signal_and_wait KILL "$@"; }

# stop_all and crash_all end all background jobs. Only running jobs are listed, so a reused pid is never signalled.
# shellcheck disable=SC2046 # one word per pid
stop_all() { stop $(jobs -pr); }
# shellcheck disable=SC2046 # one word per pid
crash_all() { crash $(jobs -pr); }

signal_and_wait() {
  [ $# -gt 1 ] || return 0
  {
    kill "-$1" "${@:2}" || true
    kill -CONT "${@:2}" || true # a stopped process does not handle SIGTERM
    wait "${@:2}" || true
  } 2>/dev/null
}

# --- Asking agents

# dig_at ADDRESS DIG-ARGUMENT...: prints the records of an agent's answer. It waits for $dig_seconds, 2 by default.
dig_at() { dig "@$1" -p 8600 +short +tries=1 "+time=${dig_seconds:-2}" "${@:2}"; }

# rcode ADDRESS DIG-ARGUMENT...: prints the response code of an agent's answer.
rcode() { dig "@$1" -p 8600 +tries=1 +time=4 "${@:2}" | sed -n 's/.*status: \([A-Z]*\),.*/\1/p'; }

# response COMMAND...: prints the response code of a query, and then its records. The command passes further arguments to dig.
# "dig +short" prints nothing for SERVFAIL too. So a missing name is "is NXDOMAIN response ...", and a missing type is NOERROR.
response() { "$@" +noshort +noall +comments +answer | sed -n 's/^;.*status: \([A-Z]*\),.*/\1/p; t; /^[^;]/p'; }

# json FILTER COMMAND...: runs a command of muster with "-format json", and prints what a filter of jq selects.
json() { "${@:2}" -format json | jq -r "$1"; }

# members STATUS PREFIX... and voters PREFIX... print names of nodes. PREFIX is a command that runs muster.
members() { json '.[].Name' "${@:2}" members -status "$1"; }
voters() { json '.Servers[] | select(.Voter).Node' "$@" operator raft list-peers; }

# --- Waiting

now_ms() { echo $((${EPOCHREALTIME/[.,]/} / 1000)); }

# retry SECONDS COMMAND...: repeats a command until it succeeds, and returns 1 if it never does.
# The last attempt starts after the deadline, so one slow attempt cannot cause a timeout.
retry() {
  local retry_deadline=$((${EPOCHREALTIME/[.,]/} + $1 * 1000000)) retry_expired=0
  until "${@:2}"; do
    [ "$retry_expired" = 0 ] || return 1
    sleep 0.05
    retry_expired=$((${EPOCHREALTIME/[.,]/} >= retry_deadline))
  done
}

# await SECONDS WHAT COMMAND...: fails the script unless the command succeeds in time.
await() { retry "$1" capture "${@:3}" || fail "$2: timed out after $1 s: $(<"$tmp/output")"; }
capture() { "$@" >"$tmp/output" 2>&1; }

# poll SECONDS WANT COMMAND...: returns 1 unless the command succeeds and prints WANT in time.
# $got is its last output, and $got_status its last exit code. Put "exits" before a command that must fail.
poll() { retry "$1" prints "${@:2}"; }
prints() {
  got_status=0
  got=$("${@:2}" 2>"$tmp/stderr") || got_status=$?
  [ "$got_status" = 0 ] && [ "$got" = "$1" ]
}

# is WANT COMMAND...: fails the script unless the command's output lines, sorted and joined by spaces, are WANT within 30 s.
# The command must also succeed.
is() {
  poll 30 "$1" one_line "${@:2}" || fail "${*:2}: got '$got' and exit code $got_status, want '$1' $(<"$tmp/stderr")"
  echo "ok: ${*:2} -> $got"
}
one_line() { "$@" | sort | paste -sd' '; }

# await_match SECONDS WHAT PATTERN COMMAND...: fails the script unless stdout and stderr of the command match a shell pattern in time.
# The command may fail, because the pattern is often an error message. But a silent failure matches nothing.
await_match() {
  local match_start
  match_start=$(now_ms)
  retry "$1" prints_match "${@:3}" || fail "$2: got '$got', want $3 within $1 s"
  echo "ok: $2 ($(($(now_ms) - match_start)) ms)"
}
prints_match() {
  got_status=0
  got=$("${@:2}" 2>&1) || got_status=$?
  [ "$got_status" = 0 ] || [ -n "$got" ] || return 1

  # shellcheck disable=SC2053 # it is a pattern
  [[ $got == $1 ]]
}

# has GREP-ARGUMENT...: succeeds if a line of the input matches. Unlike "grep -q", it reads all input.
has() { grep "$@" >/dev/null; }

# --- Failure and absence
#
# "set -e" ignores "! COMMAND". That form also accepts a missing program or file, and a broken writer in a pipeline.

# exits CODE COMMAND...: succeeds if the command ends with this exit code.
exits() {
  local exits_status=0
  "${@:2}" || exits_status=$?
  [ "$exits_status" != "$1" ] || return 0

  echo "$2: got exit code $exits_status, want $1" >&2
  return 1
}

# has_no GREP-ARGUMENT...: succeeds if the input is readable and no line matches. It shows the lines that match.
has_no() { exits 1 grep "$@" >&2; }

# matches GREP-ARGUMENT...: like grep, but it also succeeds if no line matches.
matches() { grep "$@" || [ $? = 1 ]; }

# --- Checks that let the script continue after a failure

passed=0 failed=0

# check WHAT WANT GOT: counts a comparison, and prints it if it fails.
check() {
  [ -n "$2" ] || fail "$1: a command that fails prints nothing too; use check_output"

  if [ "$2" = "$3" ]; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    echo "FAIL: $1: got '${3:0:300}', want '${2:0:300}'"
  fi
}

# check_output WHAT WANT COMMAND...: like check, for the output of a command that must succeed.
check_output() { count_attempt "$1" "$2" prints "${@:2}"; }

# check_within SECONDS WHAT WANT COMMAND...: like check_output, for an output that may take time to appear.
check_within() { count_attempt "$2" "$3" poll "$1" "${@:3}"; }

# count_attempt WHAT WANT prints|poll ARGUMENT...
count_attempt() {
  if "${@:3}"; then
    passed=$((passed + 1))
  else
    failed=$((failed + 1))
    echo "FAIL: $1: got '${got:0:300}' and exit code $got_status, want '${2:0:300}' $(<"$tmp/stderr")"
  fi
}

# summarize prints the counts, and fails the script if a check failed.
summarize() {
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" = 0 ] || exit 1
}
