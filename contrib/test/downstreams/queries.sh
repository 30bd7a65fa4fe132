# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# Queries, and checks of their answers.

# answer DIG-ARGUMENT...: queries $server at $port. It prints the response code and the sorted, lower-case records of the queried type.
answer() {
  { dig "@$server" -p "$port" +tries=1 +time=5 +noall +comments +question +answer "$@" || true; } | awk '
    /status:/ { match($0, /status: [A-Z]+/); print "0" substr($0, RSTART + 8, RLENGTH - 8) }
    /^;[^ ;].*\tIN\t/ { type = $NF }
    NF > 4 && !/^;/ && $4 == type { $1 = $2 = $3 = $4 = ""; print "1" tolower(substr($0, 5)) }
  ' | sort | cut -c2- | paste -sd' '
}
# lookup DATABASE NAME: calls getaddrinfo or gethostbyaddr, using DNS only.
lookup() {
  { getent -s hosts:dns "$1" "$2" || [ $? -ne 2 ] || echo 'not found'; } |
    awk -v reverse="$([ "$1" = hosts ] && echo 1)" 'NF { print /^not found/ ? $0 : tolower(reverse ? $2 : $1) }' | sort -u | paste -sd' '
}

# $who names the resolver under test.
who='' known_faults=0

# expect WHAT WANT COMMAND...: checks the output of one attempt.
expect() { check_output "$who: $1" "${@:2}"; }
# expect_within SECONDS WHAT WANT COMMAND...
expect_within() { check_within "$1" "$who: $2" "${@:3}"; }

# expect_known_fault WHY WHAT WANT COMMAND...: like expect, but a wrong answer is only reported.
expect_known_fault() {
  local got
  got=$("${@:4}")
  if [ "$got" = "$3" ]; then
    check "$who: $2" "$3" "$got"
  else
    known_faults=$((known_faults + 1))
    echo "KNOWN FAULT: $who: $2: got '$got', want '$3': $1"
  fi
}

# expect_change WHAT WANT COMMAND...: a resolver may serve a record with TTL 0 until the current second ends, as unbound does, but no longer.
expect_change() { expect_within 3 "$@"; }
