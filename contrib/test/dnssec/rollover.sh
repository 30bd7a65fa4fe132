# shellcheck shell=bash disable=SC2034,SC2154 # one script with contrib/test/dnssec/run.sh
# The key is replaced while unbound is asked all the time. It follows RFC 5011, with times of seconds.

keys() { "$muster" dnssec status | awk 'NR > 1 && NF > 3 && $1 ~ /^[0-9]+$/ { print $2 }' | sort | paste -sd' '; }

rollover() {
  "$muster" dnssec ds -for ds | grep '^consul' >"$tmp/auto.key" # one zone a file
  unbound_at 5321 $server "  auto-trust-anchor-file: \"$tmp/auto.key\"
  permit-small-holddown: yes
  add-holddown: 5
  del-holddown: 5"
  within 20 'NOERROR secure' resolver 5321 web.service.consul A || is 'unbound with RFC 5011' 'NOERROR secure' "$got"
  "$muster" snapshot save "$tmp/old.snap" >/dev/null
  load >"$tmp/load.txt" &
  local load=$!
  pids+=("$load")
  "$muster" dnssec roll -timed >/dev/null
  within 60 'active revoked' keys || is 'the old key is revoked' 'active revoked' "$got"
  within 30 active keys || is 'the old key goes' active "$got"
  is 'the new key alone is trusted' 'NOERROR secure' "$(resolver 5321 v1.web.service.consul A)"
  end "$load"
  is 'answers during the rollover that were not secure' 0 "$(grep -vc secure "$tmp/load.txt")"
  echo "replaced the key under $(wc -l <"$tmp/load.txt") questions"
}

# keys_are_kept: by a snapshot from before the rollover, by export and import, and in the form that BIND has for keys.
keys_are_kept() {
  local now
  now=$("$muster" dnssec ds -for ds)
  "$muster" snapshot restore "$tmp/old.snap" >/dev/null
  is 'trust anchors after an older snapshot was restored' "$now" "$("$muster" dnssec ds -for ds)"
  "$muster" dnssec export >"$tmp/keys.json"
  "$muster" dnssec disable -anchors-removed >/dev/null
  is 'unsigned again' 0 "$(dig @$server -p 8600 +dnssec +noall +answer web.service.consul | grep -c RRSIG)"
  "$muster" dnssec import "$tmp/keys.json" >/dev/null
  is 'trust anchors after export and import' "$now" "$("$muster" dnssec ds -for ds)"
  "$muster" dnssec export -bind "$tmp"
  is 'trust anchor of the key for BIND' "$(head -n1 <<<"$now" | tr a-f A-F | cut -d' ' -f4-)" "$(dnssec-dsfromkey -2 "$tmp"/Kconsul.+013+*.key | cut -d' ' -f4-)"
}

load() {
  local i=0
  while :; do
    i=$((i + 1))
    resolver 5321 web.service.consul A
    resolver 5321 "none$i.service.consul" A
    sleep 0.1
  done
}
