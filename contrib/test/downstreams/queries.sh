# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/downstreams/run.sh
# What is asked of a resolver, and what is made of the answer.

# "RCODE DATA...": the data of the type asked, in lower case and sorted.
answer() { # answer DIG-ARGUMENTS...
  { dig "@$server" -p "$port" +tries=1 +time=5 +noall +comments +question +answer "$@" || true; } | awk '
    /status:/ { match($0, /status: [A-Z]+/); print "0" substr($0, RSTART + 8, RLENGTH - 8) }
    /^;[^ ;].*\tIN\t/ { type = $NF }
    NF > 4 && !/^;/ && $4 == type { $1 = $2 = $3 = $4 = ""; print "1" tolower(substr($0, 5)) }
  ' | sort | cut -c2- | paste -sd' '
}
lookup() { # lookup DATABASE NAME: getaddrinfo or gethostbyaddr, by resolv.conf alone
  { getent -s hosts:dns "$1" "$2" || [ $? -ne 2 ] || echo 'not found'; } |
    awk -v reverse="$([ "$1" = hosts ] && echo 1)" 'NF { print /^not found/ ? $0 : tolower(reverse ? $2 : $1) }' | sort -u | paste -sd' '
}

passed=0 failed=0 known=0 skipped=0 who=''
verdict() { # verdict WHAT WANT GOT
  if [ "$3" = "$2" ]; then
    passed=$((passed + 1))
    echo "ok: $who: $1"
  else
    failed=$((failed + 1))
    echo "FAIL: $who: $1: got '${3:0:300}', want '${2:0:300}'"
  fi
}
is() { # is WHAT WANT COMMAND...: asked once
  local what=$1 want=$2; shift 2
  verdict "$what" "$want" "$("$@")"
}
# fault WHY WHAT WANT COMMAND...: a wrong answer of muster's that is known and open is said, and fails nothing.
fault() {
  local why=$1 what=$2 want=$3 got; shift 3
  got=$("$@")
  if [ "$got" = "$want" ]; then
    verdict "$what" "$want" "$got"
  else
    known=$((known + 1))
    echo "KNOWN FAULT: $who: $what: got '$got', want '$want': $why"
  fi
}
within() { # within SECONDS WANT COMMAND...: sets got
  local end=$((SECONDS + $1)) want=$2; shift 2
  while got=$("$@"); [ "$got" != "$want" ] && [ $SECONDS -lt $end ]; do sleep 0.05; done
  [ "$got" = "$want" ]
}
# follows WHAT WANT COMMAND...: a record of TTL 0 may serve for the second that it came in (unbound does), no longer.
follows() {
  local what=$1 want=$2; shift 2
  within 3 "$want" "$@" || true
  verdict "$what" "$want" "$got"
}
skip() { skipped=$((skipped + 1)); echo "SKIPPED: $*"; }
