# shellcheck shell=bash disable=SC2154 # uses lib.sh and hosts.sh
# The service "large" is too large for the new release before the upgrade begins. It must stay in DNS, and keep its health.

# limit_servers gives the servers a limit under which a service's room is 4 MiB. They read it when they start.
limit_servers() {
  local host
  for host in s1 s2 s3; do configure $host limit '"limits": {"max_data_bytes": 16777216}'; done
}

# large_instance NUMBER CHECKS STATUS prints the registration of an external instance with 50 kB of tags.
large_instance() {
  jq -nc --arg id "large$1" --arg address "192.0.2.$1" --argjson checks "$2" --arg status "$3" '{
    Node: "external", Address: "192.0.2.99",
    Service: {ID: $id, Service: "large", Address: $address, Tags: ["t" * 50000]},
    Checks: [range($checks) | {CheckID: "\($id)-\(.)", Name: "check", ServiceID: $id, Status: $status}]
  }'
}

# register_large HOST NUMBER CHECKS STATUS prints the HTTP status.
register_large() {
  request "$1" /v1/catalog/register -X PUT -d "$(large_instance "${@:2}")" --no-fail -o /dev/null -w '%{http_code}'
}

start_large_service() {
  is 200 register_large s1 1 110 passing
  write_json c2 /v1/agent/service/register '{"Name": "large", "Check": {"CheckID": "large", "TTL": "1h", "Status": "passing"}}'
  is "${ip[c2]} 192.0.2.1" query c1 large.service
}

# expect_large_service_to_stay expects the new level, and c2 with either program.
expect_large_service_to_stay() {
  step 'a service that was too large already stays, keeps its health, and cannot grow'
  is 4194304 read_json c1 /v1/agent/self .Stats.storage.room
  is "${ip[c2]} 192.0.2.1" query c1 large.service
  is 507 register_large c2 2 1 passing

  is 200 register_large c2 1 110 critical
  is "${ip[c2]}" query c2 large.service
  is 200 register_large c1 1 110 passing

  write_json c2 /v1/agent/check/fail/large ''
  is 192.0.2.1 query c1 large.service
  write_json c2 /v1/agent/check/pass/large ''
  is "${ip[c2]} 192.0.2.1" query c1 large.service

  await_match 60 'doctor names the service' '*the largest service, "large", takes 5 MiB of 4 MiB*' at c1 doctor
}

# expect_no_room_yet: an old server that came back would store what the new ones had refused.
expect_no_room_yet() {
  step 'services have no room yet, and doctor says so'
  is null read_json c1 /v1/agent/self .Stats.storage.room
  is 200 register_large c1 2 1 passing
  write_json c1 /v1/catalog/deregister '{"Node": "external", "ServiceID": "large2"}' >/dev/null
  await_match 60 'doctor says so' '*"large", takes 5 MiB, and has no limit until*' at c1 doctor
}
