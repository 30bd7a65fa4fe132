# shellcheck shell=bash disable=SC2154 # a part of record.sh
# What the recorded clusters hold. If a release stores a new kind of data, write it here, and ask for it in answers.sh.

# put HOST PATH [BODY] fails unless the agent accepts the request. create also prints a field of the reply.
put() {
  local reply
  reply=$(api "$1" "$2" -X PUT --data-binary "${3:-}")
  [ "$reply" != false ] || fail "PUT $2: false"
}
create() { api "$2" "$3" -X PUT -d "$4" | jq -er ".$1"; }

# write_once writes the settings of which a cluster has only one.
write_once() {
  configure c1 service '"service": {"name": "from-file", "port": 81, "tags": ["file"]}'
  put c1 /v1/agent/reload
  put s1 /v1/operator/autopilot/configuration '{"CleanupDeadServers": true, "LastContactThreshold": "900ms",
    "MaxTrailingLogs": 321, "ServerStabilizationTime": "1s"}'

  await 30 'DNSSEC is enabled' put s1 /v1/operator/dnssec '{"Action": "enable"}'
}

# write_round NAME writes each kind of data, with NAME in its names. The round "early" ends up in a snapshot of raft,
# and the round "late" in the log after it.
write_round() {
  write_keys "$1"
  write_external_node "$1"
  write_registrations "$1"
  write_sessions "$1"
  write_queries "$1"
  put s1 "/v1/event/fire/$1" payload

  write_records "$1"
  write_roles_and_holds "$1"

  if is_enrolled; then
    write_acls "$1"
    at s1 invite create -uses 3 -service "web-$1" -ttl 48h >"$tmp/invitation"
    write_in_dc2 "$1"
  fi
}

write_keys() {
  put s1 "/v1/kv/$1/plain" first
  put c1 "/v1/kv/$1/plain" second
  put s1 "/v1/kv/$1/flags?flags=4711&cas=0" flagged
  put s1 "/v1/kv/$1/empty"
  put s1 "/v1/kv/$1/gr%C3%BC%C3%9Fe%20dich" $'\x01\xff\n'
  put s1 /v1/txn "[{\"KV\": {\"Verb\": \"set\", \"Key\": \"$1/txn\", \"Value\": \"dHhu\"}}]"

  put s1 "/v1/kv/$1/deleted" gone
  api s1 "/v1/kv/$1/deleted" -X DELETE -o /dev/null
}

write_external_node() {
  put s1 /v1/catalog/register "{
    \"Node\": \"outside-$1\", \"Address\": \"192.0.2.1\", \"NodeMeta\": {\"rack\": \"r1\"},
    \"TaggedAddresses\": {\"wan\": \"198.51.100.1\"},
    \"Service\": {\"Service\": \"db-$1\", \"Port\": 5432, \"Tags\": [\"v1\"], \"Meta\": {\"engine\": \"postgres\"}},
    \"Check\": {\"CheckID\": \"disk\", \"Name\": \"disk\", \"Status\": \"warning\", \"Output\": \"nearly full\", \"ServiceID\": \"db-$1\"}}"

  put s1 /v1/catalog/register "{\"Node\": \"removed-$1\", \"Address\": \"192.0.2.2\"}"
  put s1 /v1/catalog/deregister "{\"Node\": \"removed-$1\"}"
}

# register HOST NAME [MEMBERS]: registers a service at an agent, with further members of its JSON object.
register() { put "$1" /v1/agent/service/register "{\"Name\": \"$2\"${3:+, $3}}"; }

# probe prints a check whose target is the client's agent, so it also passes in the test.
probe() { echo "{\"TCP\": \"${ip[c1]}:8500\", \"Interval\": \"2s\"}"; }

# The test looks like a reboot, after which a check has its configured status. So no TTL check gets another one.
write_registrations() {
  register c1 "web-$1" '"Port": 80, "Address": "192.0.2.80", "Tags": ["blue", "v2"], "Meta": {"version": "2"},
    "Weights": {"Passing": 7, "Warning": 2}, "Check": {"TTL": "24h", "Status": "passing", "Notes": "a note"}'
  register c1 "probed-$1" "\"Port\": 8500, \"Check\": $(probe)"
  put c1 /v1/agent/check/register "{\"Name\": \"node-$1\", \"TTL\": \"24h\", \"Status\": \"passing\"}"

  register c1 "repaired-$1"
  put c1 "/v1/agent/service/maintenance/repaired-$1?enable=true&reason=repair"

  register s1 "on-server-$1" '"Port": 82'
  register c1 "removed-$1"
  put c1 "/v1/agent/service/deregister/removed-$1"
}

write_sessions() {
  local session
  session=$(create ID c1 /v1/session/create "{\"Name\": \"lock-$1\", \"LockDelay\": \"5s\"}")
  put c1 "/v1/kv/$1/lock?acquire=$session" held

  session=$(create ID s1 /v1/session/create "{\"Name\": \"ttl-$1\", \"TTL\": \"24h\", \"Behavior\": \"delete\"}")
  put s1 "/v1/kv/$1/ephemeral?acquire=$session" held

  session=$(create ID s1 /v1/session/create '{"LockDelay": "1ms"}')
  put s1 "/v1/kv/$1/released?acquire=$session" free
  put s1 "/v1/session/destroy/$session"
}

write_queries() {
  api s1 /v1/query -o /dev/null -d "{\"Name\": \"blue-$1\", \"DNS\": {\"TTL\": \"10s\"},
    \"Service\": {\"Service\": \"web-$1\", \"Tags\": [\"blue\"], \"Failover\": {\"NearestN\": 2}}}"
  api s1 /v1/query -o /dev/null -d "{\"Name\": \"any-$1-\", \"Template\": {\"Type\": \"name_prefix_match\"},
    \"Service\": {\"Service\": \"\${name.suffix}\"}}"
}

write_records() {
  local secret
  secret=$(create Secret s1 "/v1/dns/key/$1" "{\"Names\": [\"*.$1\"]}")
  nsupdate -y "hmac-sha256:$1:$secret" <<END
server ${ip[s1]} 8600
zone consul
update add printer.$1.consul 60 A 192.0.2.7
update add printer.$1.consul 60 TXT "second floor"
send
END
}

write_roles_and_holds() {
  register c1 "ledger-$1" "\"DNS\": {\"AddressLimit\": 2},
    \"TagRules\": [{\"Tag\": \"primary\", \"Exclusive\": true, \"Check\": $(probe), \"SinglePrimary\": true}]"
  is "${ip[c1]}" query s1 "primary.ledger-$1.service"

  register c1 "held-$1"
  is "${ip[c1]}" query s1 "held-$1.service"
  put s1 /v1/holds "{\"Selection\": {\"Service\": \"held-$1\"}, \"Reason\": \"migration\", \"Expires\": \"24h\", \"Force\": true}"
}

# write_acls sets secret[NAME] to a token that may read only the keys of its round.
declare -A secret=()
write_acls() {
  local accessor
  put s1 /v1/acl/policy "{\"Name\": \"read-$1\", \"Description\": \"reads keys\",
    \"Rules\": \"key_prefix \\\"$1/\\\" { policy = \\\"read\\\" }\"}"
  put s1 /v1/acl/role "{\"Name\": \"reader-$1\", \"Policies\": [{\"Name\": \"read-$1\"}]}"
  # shellcheck disable=SC2034 # for answers.sh
  secret[$1]=$(create SecretID s1 /v1/acl/token "{\"Description\": \"$1\", \"Roles\": [{\"Name\": \"reader-$1\"}],
    \"ServiceIdentities\": [{\"ServiceName\": \"web-$1\"}], \"ExpirationTTL\": \"23h\"}")

  accessor=$(create AccessorID s1 /v1/acl/token '{"Description": "deleted"}')
  api s1 "/v1/acl/token/$accessor" -X DELETE -o /dev/null

  write_auth_method "$1"
}

write_auth_method() {
  local key
  key=$(openssl genpkey -algorithm ed25519 | openssl pkey -pubout | jq -Rs .)
  put s1 /v1/acl/auth-method "{\"Name\": \"jwt-$1\", \"Type\": \"jwt\", \"MaxTokenTTL\": \"1h\",
    \"Config\": {\"JWTValidationPubKeys\": [$key], \"JWTSupportedAlgs\": [\"EdDSA\"], \"BoundAudiences\": [\"muster\"]}}"
  put s1 /v1/acl/binding-rule "{\"AuthMethod\": \"jwt-$1\", \"BindType\": \"role\", \"BindName\": \"reader-$1\"}"
}

write_in_dc2() {
  put s4 "/v1/kv/$1/plain" 'in dc2'
  register c2 "far-$1" '"Port": 83'
}
