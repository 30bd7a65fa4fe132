# shellcheck shell=bash disable=SC2154 # a part of record.sh
# The questions whose answers are recorded. The test expects the same answers from every later release.

# describe_cluster prints cluster.json, which is a storedCluster in cmd/internal/agent/stored_data_test.go.
describe_cluster() {
  local host
  for host in "${hosts[@]}"; do
    jq -n --arg name "$host" --arg address "${ip[$host]}" --arg datacenter "$(datacenter_of "$host")" \
      '{Name: $name, Address: $address, Datacenter: $datacenter, Server: ($name | startswith("s"))}'
  done >"$tmp/hosts.json"
  ask_http >"$tmp/http.json"
  ask_dns >"$tmp/dns.tsv"
  jq -R 'split("\t") | {Host: .[0], Name: .[1], Type: .[2], Code: .[3], Records: .[4:]}' "$tmp/dns.tsv" >"$tmp/dns.json"

  local invitation=''
  if is_enrolled; then invitation=$(<"$tmp/invitation"); fi

  jq -n --arg commit "$commit" --arg root "$tmp" --arg token "$management" --arg invitation "$invitation" \
    --slurpfile hosts "$tmp/hosts.json" --slurpfile http "$tmp/http.json" --slurpfile dns "$tmp/dns.json" \
    '{Commit: $commit, Time: (now | todate), Root: $root, ManagementToken: $token, Invitation: $invitation,
      Hosts: $hosts, HTTP: $http, DNS: $dns}'
}

# await_quiet waits until all that was written has reached every agent.
await_quiet() {
  local host
  for host in s1 c1; do
    is 192.0.2.80 query $host web-late.service
    is "${ip[c1]}" query $host probed-early.service
    is "${ip[c1]}" query $host probed-late.service
    is "${ip[c1]}" query $host primary.ledger-late.service
    if is_enrolled; then is "${ip[c2]}" query $host far-late.service.dc2; fi
  done
  if is_enrolled; then is 192.0.2.80 query c2 web-late.service.dc1; fi
  sleep 3
}

# get HOST PATH [TOKEN] prints the status of a request, and the answer if it has succeeded.
get() {
  local token=${3-$management} status
  status=$(curl -sS -H "X-Consul-Token: $token" -o "$tmp/body" -w '%{http_code}' "http://${ip[$1]}:8500$2")
  [ $# = 3 ] || [ "$status" = 200 ] || fail "GET $2 at $1: $status $(<"$tmp/body")"
  [ "$status" = 200 ] || echo null >"$tmp/body"

  printf '{"Host": "%s", "Path": "%s", "Token": "%s", "Status": %d, "Body": %s}\n' "$1" "$2" "$token" "$status" "$(<"$tmp/body")"
}

ask_http() {
  local host path
  for host in s1 s2 s3; do
    if has_host $host; then ask_server $host; fi
  done
  for path in agent/services agent/checks 'kv/?recurse' catalog/services event/list; do get c1 "/v1/$path"; done
  get s1 /v1/agent/services
  get s1 /v1/operator/autopilot/configuration
  get s1 "/v1/history?service=db-early&until=$early_end"

  for path in dns/keys dns/records operator/dnssec/keys; do get s1 "/v1/$path"; done
  get s1 /v1/holds

  if is_enrolled; then
    ask_about_acls
    for path in hosts invitations ca; do get s1 "/v1/operator/enrolment/$path"; done
    ask_across_datacenters
  fi
}

# ask_server HOST reads from the server's own state, because one server loads a snapshot and the others replay the log.
ask_server() {
  local path node
  get "$1" '/v1/kv/?recurse&stale'
  for path in session/list query catalog/nodes catalog/services health/state/any; do get "$1" "/v1/$path?stale"; done
  for node in outside-early outside-late c1; do get "$1" "/v1/catalog/node/$node?stale"; done
}

ask_about_acls() {
  local path round
  for path in tokens policies roles policy/name/read-early policy/name/read-late; do get s1 "/v1/acl/$path"; done
  for path in auth-method/jwt-early auth-method/jwt-late binding-rules; do get s1 "/v1/acl/$path"; done

  for round in early late; do
    get c1 /v1/kv/early/plain "${secret[$round]}"
    get c1 /v1/kv/late/plain "${secret[$round]}"
  done
  get c1 /v1/kv/early/plain ''
}

ask_across_datacenters() {
  get c1 /v1/catalog/datacenters
  get c1 '/v1/kv/?recurse&dc=dc2'
  get s4 /v1/operator/enrolment/hosts
  get c2 /v1/agent/services
  get c2 /v1/kv/early/plain "${secret[early]}"
  get c2 /v1/kv/early/plain "${secret[late]}"
  get c2 '/v1/kv/late/plain?dc=dc1' "${secret[late]}"
}

# resolve HOST NAME TYPE prints the question, the response code and the data of each record, separated by tabs.
resolve() {
  local answer
  answer=$(response dig_at "${ip[$1]}" "$2" "$3" +nosplit | sed -E 's/^(\S+\s+){4}//' | paste -s)
  [[ $answer == @(NOERROR|NXDOMAIN)* ]] || fail "$2 at $1: $answer"
  printf '%s\t%s\t%s\t%s\n' "$1" "$2" "$3" "$answer"
}

ask_dns() {
  local host round name
  for host in s1 c1; do
    resolve $host from-file.service.consul A
    resolve $host consul DNSKEY

    for round in early late; do
      for name in {web,blue.web,db,probed,repaired,removed,on-server}-$round.service outside-$round.node \
        {blue,any-$round-db}-$round.query; do
        resolve $host "$name.consul" A
      done
      resolve $host "web-$round.service.consul" SRV

      resolve $host "printer.$round.consul" A
      resolve $host "printer.$round.consul" TXT
      resolve $host "primary.ledger-$round.service.consul" A
      resolve $host "held-$round.service.consul" A
      if is_enrolled; then resolve $host "far-$round.service.dc2.consul" A; fi
    done
  done

  if is_enrolled; then
    resolve c2 far-late.service.consul A
    resolve c2 web-late.service.dc1.consul A
  fi
}
