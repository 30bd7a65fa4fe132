# shellcheck shell=bash disable=SC2034,SC2154 # part of run.sh
# Rolls the key while unbound is under load. unbound follows RFC 5011, with hold-down times of seconds.

key_states() { "$MUSTER" dnssec status | awk 'NR > 1 && NF > 3 && $1 ~ /^[0-9]+$/ { print $2 }' | sort | paste -sd' '; }

test_rollover() {
  "$MUSTER" dnssec ds -for ds | grep '^consul' >"$tmp/auto.key" # one zone per file
  start_unbound 5321 "$server" "  auto-trust-anchor-file: \"$tmp/auto.key\"
  permit-small-holddown: yes
  add-holddown: 5
  del-holddown: 5"
  check_within 20 'unbound with RFC 5011' 'NOERROR secure' validate 5321 web.service.consul A
  "$MUSTER" snapshot save "$tmp/old.snap" >/dev/null
  query_forever >"$tmp/load.txt" &
  local load=$!
  "$MUSTER" dnssec roll -timed >/dev/null
  check_within 60 'the old key is revoked' 'active revoked' key_states
  check_within 30 'the old key is removed' active key_states
  check 'the new key alone is trusted' 'NOERROR secure' "$(validate 5321 v1.web.service.consul A)"
  stop "$load"
  check_output 'answers during the rollover' $'NOERROR secure\nNXDOMAIN secure' sort -u "$tmp/load.txt"
  echo "rolled the key during $(wc -l <"$tmp/load.txt") queries"
}

# The keys survive the restore of an older snapshot, an export and import, and an export in BIND's format.
test_key_backup() {
  local now
  now=$("$MUSTER" dnssec ds -for ds)
  "$MUSTER" snapshot restore "$tmp/old.snap" >/dev/null
  check 'trust anchors after an older snapshot was restored' "$now" "$("$MUSTER" dnssec ds -for ds)"
  "$MUSTER" dnssec export >"$tmp/keys.json"
  "$MUSTER" dnssec disable -anchors-removed >/dev/null
  check_within 30 'unsigned again' A types_in_answer
  "$MUSTER" dnssec import "$tmp/keys.json" >/dev/null
  check 'trust anchors after export and import' "$now" "$("$MUSTER" dnssec ds -for ds)"
  "$MUSTER" dnssec export -bind "$tmp"
  check 'trust anchor of the key for BIND' "$(head -n1 <<<"$now" | tr a-f A-F | cut -d' ' -f4-)" "$(dnssec-dsfromkey -2 "$tmp"/Kconsul.+013+*.key | cut -d' ' -f4-)"
}

types_in_answer() { dig "@$server" -p 8600 +dnssec +noall +answer web.service.consul | awk '{ print $4 }' | sort -u; }

query_forever() {
  local i=0
  while :; do
    i=$((i + 1))
    validate 5321 web.service.consul A
    validate 5321 "none$i.service.consul" A
    sleep 0.1
  done
}
