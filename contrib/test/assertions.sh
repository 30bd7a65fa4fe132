#!/usr/bin/env bash
# Shows that each shared assertion of the test scripts can pass and can fail. It needs no agent and no network.
# Usage: contrib/test/assertions.sh
# shellcheck disable=SC2317 # the assertions call the stand-ins
. "$(dirname "$0")/lib.sh"
make_tmp
. contrib/test/lib/hosts.sh
. contrib/test/downstreams/queries.sh
. contrib/test/upgrade/load.sh

# ends_with CODE ASSERTION...: runs an assertion as a script would. It judges without the functions under test.
cases=0
ends_with() {
  local status

  # Bash ignores "set -e" in a command whose status is tested, so the status is read afterwards.
  set +e
  (
    set -e
    "${@:2}"
    summarize
  ) >"$tmp/said" 2>&1
  status=$?
  set -e

  if [ "$status" != "$1" ]; then
    echo "FAIL: ${*:2}: got exit code $status, want $1: $(<"$tmp/said")" >&2
    exit 1
  fi
  cases=$((cases + 1))
}
accepts() { ends_with 0 "$@"; }
rejects() { ends_with 1 "$@"; }

# breaks_after TEXT: prints the text, and fails.
breaks_after() {
  echo "$1"
  return 3
}

step 'waiting'
accepts retry 0 true
rejects retry 0 false
accepts await 0 what true
rejects await 0 what false

# From here on, no assertion waits for its deadline.
retry() { "${@:2}" || return 1; }

step 'output and exit code'
judges_output() {
  accepts "$@" a echo a
  accepts "$@" '' true
  rejects "$@" a echo b
  rejects "$@" '' echo a
  rejects "$@" '' false
  rejects "$@" '' no-such-program
  rejects "$@" 0 breaks_after 0
  accepts "$@" a exits 3 breaks_after a
}
judges_output is
judges_output prints
judges_output poll 0
judges_output check_output what
judges_output check_within 0 what
judges_output expect what
judges_output expect_change what
judges_output gives

accepts check what a a
rejects check what a b
rejects check what '' "$(false)"

step 'messages'
accepts await_match 0 what 'a*' echo ab
accepts await_match 0 what 'a*' breaks_after ab
rejects await_match 0 what 'a*' echo ba
rejects await_match 0 what '' false

accepts refused denied breaks_after 'it is denied'
rejects refused denied breaks_after 'it is down'
rejects refused denied echo 'it is denied'

step 'failure and absence'
accepts exits 1 false
rejects exits 1 true
rejects exits 1 no-such-program

echo a >"$tmp/file"
accepts has a "$tmp/file"
rejects has b "$tmp/file"
accepts has_no b "$tmp/file"
rejects has_no a "$tmp/file"
rejects has_no b "$tmp/no-such-file"
accepts is 0 matches -c b "$tmp/file"
rejects matches b "$tmp/no-such-file"

step 'DNS'
# This stand-in for dig answers with the response code $code and with $record. Without a code, it gets no reply.
dig() {
  [ -n "${code:-}" ] || return 9
  printf '%s\n' ';; Got answer:' ";; ->>HEADER<<- opcode: QUERY, status: $code, id: 1" '' "${record:-}"
}
code=NXDOMAIN accepts is NXDOMAIN rcode agent name
code=SERVFAIL rejects is NXDOMAIN rcode agent name
code=NXDOMAIN accepts is NXDOMAIN response dig_at agent name
code=SERVFAIL rejects is NXDOMAIN response dig_at agent name
code=NOERROR accepts is NOERROR response dig_at agent name
code=NOERROR record='name. 0 IN A 192.0.2.1' rejects is NOERROR response dig_at agent name
rejects is NXDOMAIN response dig_at agent name

# finish_after LINES: judges background queries that have printed these lines.
finish_after() {
  printf %b "$1" >"$tmp/answers" &
  queries_pid=$!
  finish_queries a
}
accepts finish_after 'a\na\n'
rejects finish_after 'a\n\na\n'
rejects finish_after ''

step 'forms that prove nothing'
scripts=(--include '*.sh' --exclude entrypoint.sh contrib/bench contrib/cluster contrib/test)
matches -rnE '^ *! ' "${scripts[@]}" | has_no -vE '\|\||&&' ||
  fail '"set -e" ignores "! COMMAND"; use exits or has_no'
has_no -rnE "\bis '' (dig|netns_dig|query|lookup)" "${scripts[@]}" ||
  fail 'SERVFAIL has no records either; use "is NXDOMAIN response"'

echo "$cases cases passed"
