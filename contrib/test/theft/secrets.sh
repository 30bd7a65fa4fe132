# shellcheck shell=bash disable=SC2154 # a part of run.sh
# Questions that show whether a secret works. The test asks each before the theft too, so that a refusal means something.

# knows HOST TOKEN: prints the HTTP status of a token at a host.
knows() { curl -so /dev/null -w '%{http_code}' -H "X-Consul-Token: $2" "${ip[$1]}:8500/v1/acl/token/self"; }

# presents DATA-DIRECTORY SERVER: prints what a server's port says to the certificate in a data directory.
presents() { python3 -B "$here/present.py" "${ip[$2]}" "$1/tls"; }

# start_visitor NAME KEY DATACENTER: starts an agent that has a gossip key, but no certificate.
start_visitor() {
  rm -rf "$tmp/visitor"
  spawn visitor "$MUSTER" agent -node "$1" -encrypt "$2" -datacenter "$3" -bind "${ip[visitor]}" -client "${ip[visitor]}" -data-dir "$tmp/visitor" \
    -hcl 'leave_on_terminate = true'
  pid[visitor]=$!
  await 30 'the visitor runs' as '' visitor members
}

# joins KEY HOST: an agent with a gossip key tries to join a host. It prints "joined" or "refused", and then leaves.
joins() {
  start_visitor visitor "$1" "$(jq -r .datacenter "$tmp/$2.d/enrolment.json")"

  if capture as '' visitor join "${ip[$2]}"; then
    echo joined
  elif has 'no installed keys could decrypt' "$tmp/output"; then
    echo refused
  else
    cat "$tmp/output"
  fi
  stop "${pid[visitor]}"
}

# --- Validating resolvers

# unbound_conf DIRECTORY ADDRESS: prints the beginning of a configuration. It ends within "server:".
unbound_conf() {
  printf '%s\n' server: "directory: \"$1\"" 'chroot: ""' 'username: ""' 'pidfile: ""' 'use-syslog: no' 'val-log-level: 2' \
    "interface: $2@5300" 'module-config: "validator iterator"'
}

# await_key HOST: waits until a host signs with its datacenter's only key. unbound would remember an earlier failure for a minute.
await_key() { is "$(json '.Keys[].KeyTag' as_host "$1" dnssec status)" signing_keys "$1"; }
signing_keys() { dig_at "${ip[$1]}" consul DNSKEY +dnssec | awk '$1 == "DNSKEY" { print $7 }'; }

# start_resolver HOST: runs an unbound that "muster resolver apply" has set up for the host's agent.
declare -A resolver_pid=()
start_resolver() {
  local etc=$tmp/$1.root/etc/unbound
  mkdir -p "$etc/unbound.conf.d"
  { unbound_conf "$etc" "${ip[$1]}" && echo "include-toplevel: \"$etc/unbound.conf.d/*.conf\""; } >"$etc/unbound.conf"
  await_key "$1"
  await 30 "the resolver of $1 is set up" enter "$1" 'muster resolver apply'
  spawn "unbound-$1" unbound -d -c "$etc/unbound.conf"
  resolver_pid[$1]=$!
}

# apply_anchors HOST also sends the signal with which the command makes the unbound of a running system drop its cache.
apply_anchors() {
  await_key "$1"
  await 30 "the new anchor on $1" follow "$1" 'resolver apply'
  kill -HUP "${resolver_pid[$1]}"
}

# validated ADDRESS NAME: prints the response code of the resolver at an address, "secure" if it has validated, and the records.
validated() {
  dig "@$1" -p 5300 +tries=1 +time=5 +adflag +noall +comments +answer "$2.consul" |
    awk '/status:/ { sub(",", "", $6); printf "%s", $6 } /^;; flags:.* ad[ ;]/ { printf " secure" } /^[^;]/ { printf " %s", $5 } END { print "" }'
}

# start_signer KEY-FILE: an agent outside the cluster signs another address for the service web, with exported keys.
start_signer() {
  local agent=(env "MUSTER_HTTP_ADDR=$signer:8500" "$MUSTER")
  spawn signer "$MUSTER" agent -dev -node signer -bind "$signer" -client "$signer"
  await 30 'the signer has the keys' "${agent[@]}" dnssec import "$1"
  await 30 'the signer has an address' "${agent[@]}" services register -name web -address "$forged"
}

# signer_counts HOST: prints what a new resolver with the host's trust anchors makes of the signer's answer. It gets the zone's
# keys from the host. So it accepts the answer if the stolen key is among them, whichever key has signed that set.
signer_counts() {
  local jobs=()
  {
    unbound_conf "$tmp" "$relay"
    enter "$1" 'muster dnssec ds -for unbound'
    printf '%s\n' 'do-not-query-localhost: no' stub-zone: 'name: "consul"' "stub-addr: $relay@8600"
  } >"$tmp/unbound-relayed.conf"

  spawn relay python3 -B "$here/relay.py" "$relay" "${ip[$1]}" "$signer"
  jobs+=($!)
  await 30 'the relay runs' dig_at "$relay" consul SOA
  spawn unbound-relayed unbound -d -c "$tmp/unbound-relayed.conf"
  jobs+=($!)
  await 30 'the resolver runs' dig "@$relay" -p 5300 +tries=1 +time=1 localhost

  validated "$relay" web.service
  stop "${jobs[@]}"
}
