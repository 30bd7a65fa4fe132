#!/usr/bin/env bash
# Runs Nomad, Vault, Traefik and an application with the policies of the manual, against a server from `muster init`.
# They run in a network namespace, where they reach nothing else. Needs root.
# CI leaves this out, because the programs take 800 MB. Those in PATH are not installed again.
. "$(dirname "$0")/../lib.sh"
require curl:curl jq:jq dig:bind9-dnsutils ip:iproute2 python3:python3
setup "$@"
if [ -z "$isolated" ]; then
  for program in nomad vault traefik; do
    path=$(conda_program $program) || fail "cannot install $program"
    PATH=$PATH:${path%/*}
  done
fi
isolate --net || fail 'this machine allows no network namespace'

"$MUSTER" init -config-dir "$tmp/conf" -data-dir "$tmp/data" -bind 127.0.0.1 -node s1 >/dev/null
spawn muster "$MUSTER" agent -config-dir "$tmp/conf"
await 30 'the server is ready' "$MUSTER" ready
admin() { MUSTER_HTTP_TOKEN_FILE=$tmp/conf/tokens/management.token "$MUSTER" "$@"; }
# token NAME: prints the secret of a new token with the manual's policy NAME.hcl.
token() {
  sed -n "/^# $1.hcl\$/,/^\`\`\`/{/^\`/!p}" contrib/docs/run/access.md contrib/docs/reference/acls.md >"$tmp/$1.rules"
  admin acl policy create -name "$1" -rules "@$tmp/$1.rules" >/dev/null
  admin acl token create -policy-name "$1" -format json | jq -r .SecretID
}

step 'an application'
secret=$(token shop)
shop() { MUSTER_HTTP_TOKEN=$secret "$MUSTER" "$@"; }
mkdir "$tmp/site" && echo 'the shop' >"$tmp/site/index.html"
spawn shop python3 -m http.server -b 127.0.0.1 -d "$tmp/site" 8081
admin kv put shop/color blue >/dev/null
shop services register -name shop -port 8081 -tag traefik.enable=true >/dev/null
is 127.0.0.1 dig_at 127.0.0.1 shop.service.consul
is 'consul shop' shop catalog services
is blue shop kv get shop/color
is leads shop lock shop/leader echo leads

step 'Traefik'
secret=$(token traefik)
admin kv put traefik/http/routers/stored/rule "Host(\`stored\`)" >/dev/null
admin kv put traefik/http/routers/stored/service shop@consulcatalog >/dev/null
spawn traefik traefik --global.checkNewVersion=false --entryPoints.web.address=127.0.0.1:8080 \
  --providers.consulCatalog.endpoint.token="$secret" --providers.consulCatalog.exposedByDefault=false --providers.consulCatalog.refreshInterval=1s \
  --providers.consul.token="$secret"
for name in shop stored; do is 'the shop' curl -s -H "Host: $name" http://127.0.0.1:8080/; done

step 'Vault'
cat >"$tmp/vault.hcl" <<CONF
storage "consul" { token = "$(token vault)" }
listener "tcp" { tls_disable = true }
api_addr = "http://127.0.0.1:8200"
disable_mlock = true
CONF
spawn vault vault server -config "$tmp/vault.hcl"
to_vault() { curl -fsS -X "$1" -H "X-Vault-Token: ${root:-}" ${3:+--data "$3"} "http://127.0.0.1:8200/v1/$2"; }
await 60 'Vault listens' to_vault GET sys/init
keys=$(to_vault PUT sys/init '{"secret_shares": 1, "secret_threshold": 1}')
root=$(jq -r .root_token <<<"$keys")
to_vault PUT sys/unseal "$(jq '{key: .keys[0]}' <<<"$keys")" >/dev/null
is 127.0.0.1 dig_at 127.0.0.1 active.vault.service.consul
await 30 'Vault stores a secret' to_vault PUT cubbyhole/a '{"color": "red"}'
await_match 0 'Vault reads it' '*"color":"red"*' to_vault GET cubbyhole/a

step 'Nomad'
cat >"$tmp/nomad.hcl" <<CONF
disable_update_check = true
data_dir = "$tmp/nomad/data"
consul { token = "$(token nomad)" }
client {
  cpu_total_compute = 1000
  options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean", "driver.allowlist" = "raw_exec" }
}
CONF
cat >"$tmp/job.hcl" <<'CONF'
job "worker" {
  group "worker" {
    service { name = "worker" }
    task "sleep" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["300"]
      }
    }
  }
}
CONF
install -d -o nobody "$tmp/nomad"
spawn nomad setpriv --reuid nobody nomad agent -dev -config "$tmp/nomad.hcl" # as root it would change this machine's cgroups
await 60 'Nomad takes the job' nomad job run -detach "$tmp/job.hcl"
for name in nomad nomad-client worker; do await_match 60 "$name is in DNS" 127.0.0.1 dig_at 127.0.0.1 $name.service.consul; done
nomad job stop -detach worker >/dev/null
is NXDOMAIN response dig_at 127.0.0.1 worker.service.consul

refusals() { curl -fsS -H "X-Consul-Token: $(<"$tmp/conf/tokens/management.token")" http://127.0.0.1:8500/metrics | awk '/^muster_acl_refusals_total/ { n += $2 } END { print n + 0 }'; }
prints 0 refusals || fail "a program lacks a permission: $(grep -i refus "$tmp/muster.log")"
echo 'programs: Nomad, Vault, Traefik and an application work with their policies'
