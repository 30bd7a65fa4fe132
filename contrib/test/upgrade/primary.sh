# shellcheck shell=bash disable=SC2154 # uses lib.sh and hosts.sh
# The service ledger has its primary on c1, and a replica on c2. Its programs report their roles themselves.

# register_ledger HOST [MEMBER]: MEMBER is added to the JSON object of the tag rule.
register_ledger() {
  write_json "$1" /v1/agent/service/register \
    "{\"Name\": \"ledger\", \"TagRules\": [{\"Tag\": \"primary\", \"Exclusive\": true, \"Check\": {\"TTL\": \"1h\"}${2:+, $2}}]}"
}
add_single_primary() { register_ledger "$1" '"SinglePrimary": true'; }

start_ledger() {
  register_ledger c1
  register_ledger c2
  write_json c1 /v1/agent/check/pass/_service_tag:ledger:primary ''
  write_json c2 /v1/agent/check/fail/_service_tag:ledger:primary ''
  expect_same_primary
}

# expect_same_primary: the first holder has the tag, and has never lost it.
expect_same_primary() {
  local host
  for host in s1 c1 c2; do is "${ip[c1]}" query $host primary.ledger.service; done
  is 0 read_json s1 '/v1/history?service=ledger' '[.Events[] | select(.Detail // "" | contains("lost the tag"))] | length'
}

# unprotected HOST prints the warnings of "muster why" about single_primary.
unprotected() { read_json "$1" '/v1/dns/explain?name=primary.ledger.service.consul' '.Names[0].Unprotected // [] | .[]'; }
