#!/usr/bin/env bash
# Runs a real Nomad with workload identities against three servers from `muster init`, as contrib/docs/integrate/logins.md describes.
# Two jobs cannot touch each other's service or keys, and the second starts after the leader has died.
# Everything runs in a network namespace, where it reaches nothing else. Needs root.
# Usage: contrib/test/nomad.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require curl:curl jq:jq dig:bind9-dnsutils ip:iproute2
setup "$@"
unset "${!CONSUL_@}" "${!MUSTER_@}" "${!NOMAD_@}"
if [ -z "$isolated" ]; then
  if ! nomad=$(conda_program nomad 1.11.3); then
    skip 'Nomad cannot be installed'
    exit
  fi
  PATH=$PATH:${nomad%/*}
fi
isolate --net || fail 'this machine allows no network namespace'
. "$repo/contrib/test/lib/hosts.sh"
export DOCKER_HOST=unix://$tmp/no-docker.sock CHECKPOINT_DISABLE=1
cd "$tmp"
nomad version | sed -n 1p

ip=([c1]=127.0.0.1 [s1]=127.0.0.11 [s2]=127.0.0.12 [s3]=127.0.0.13)
settings='"leave_on_terminate": false'
admin() { at c1 "$@"; }
add_host() {
  enroll "$1" "$2" >>enroll.log
  start "$1"
  ready "$1"
}
leader() { json '.Servers[] | select(.Leader).Node' admin operator raft list-peers; }
setup_consul() { CONSUL_HTTP_TOKEN=$management nomad setup consul -y "$@" >>setup.log; }
# example PAGE NAME: prints the example of the manual that starts with the comment NAME.
example() { sed -n "/^# $2\$/,/^\`\`\`/{/^\`/!p}" "$repo/contrib/docs/$1"; }
logins() { admin acl token list -method nomad-workloads -format json | jq -r "$1"; }
# secret_of JOB FIELD: prints the job's token that has a field.
secret_of() { logins ".[] | select((.Workload | contains(\":$1:\")) and .$2).SecretID"; }
# answers STATUS TOKEN METHOD PATH [BODY]
answers() {
  [ -n "$2" ] || fail "no token for $3 $4"
  await_match 30 "$3 $4 gets $1" "$1" curl -s -o /dev/null -w '%{http_code}' -H "X-Consul-Token: $2" -X "$3" ${5:+-d "$5"} "127.0.0.1:8500/v1/$4"
}

# run_job NAME: starts a job with a service, and a template that reads one of its keys.
run_job() {
  admin kv put "jobs/$1/color" "the color of $1" >/dev/null
  cat >"$1.hcl" <<CONF
job "$1" {
  group "main" {
    service { name = "$1" }
    restart { attempts = 0 }
    reschedule {
      attempts  = 0
      unlimited = false
    }
    task "sleep" {
      driver = "raw_exec"
      config {
        command = "/bin/sleep"
        args    = ["300"]
      }
      consul {}
      template {
        data        = "{{ key \"jobs/$1/color\" }}"
        destination = "local/$1.color"
      }
    }
  }
}
CONF
  await 60 "Nomad takes the job $1" nomad job run -detach "$1.hcl"
  await_match 60 "$1 is in DNS" 127.0.0.1 query c1 "$1.service"
  await_match 60 "$1 has read its key" "the color of $1" rendered "$1"
}
rendered() { cat nomad/data/alloc/*/sleep/local/"$1.color"; }

step 'a cluster from muster init'
init s1
start s1
ready s1
for host in s2 s3; do add_host $host "$servers"; done
add_host c1 "$clients"

step 'nomad setup consul'
example reference/acls.md nomad.hcl | admin acl policy create -name nomad -rules - >/dev/null
{
  example integrate/logins.md consul.hcl | sed "s/TOKEN/$(admin acl token create -policy-name nomad -format json | jq -r .SecretID)/"
  cat <<CONF
disable_update_check = true
log_level = "info"
data_dir = "$tmp/nomad/data"
client {
  cpu_total_compute = 1000
  options = { "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean", "driver.allowlist" = "raw_exec" }
}
CONF
} >nomad.hcl
install -d -o nobody nomad
spawn nomad setpriv --reuid nobody nomad agent -dev -config nomad.hcl # as root it would change this machine's cgroups
has_keys() { curl -fsS 127.0.0.1:4646/.well-known/jwks.json | jq -e '.keys[0]'; }
await 60 'Nomad has a key' has_keys
for run in first second; do setup_consul || fail "the $run nomad setup consul"; done
rules() { admin acl binding-rule list -format json | jq -r ".[] | $1"; }
is 'role service' rules .BindType
run_job plain
nomad job stop -detach plain >/dev/null
is NXDOMAIN response query c1 plain.service
is 0 logins length

step 'each job gets its own keys'
for job in red blue; do
  echo "key_prefix \"jobs/$job/\" { policy = \"write\" }" | admin acl policy create -name "job-$job" -rules - >/dev/null
done
# shellcheck disable=SC2016 # muster expands it
admin acl binding-rule update -id "$(rules 'select(.BindType == "role").ID')" -bind-type policy -bind-name 'job-${value.nomad_job_id}' >/dev/null
run_job red

step 'the leader dies'
await_match 60 'three servers vote' 's1 s2 s3' one_line voters admin
leader=$(leader)
crash "${pid[$leader]}"
has_new_leader() { leader | has -v "$leader"; }
await 60 'a new leader' has_new_leader
run_job blue
is 127.0.0.1 query c1 red.service

step 'the jobs are apart'
for pair in red:blue blue:red; do
  own=${pair%:*} other=${pair#*:}
  task=$(secret_of "$own" Policies) service=$(secret_of "$own" ServiceIdentities)
  answers 200 "$task" PUT "kv/jobs/$own/new" x
  for method in GET PUT DELETE; do answers 403 "$task" $method "kv/jobs/$other/color"; done
  id=$(curl -fsS -H "X-Consul-Token: $service" "127.0.0.1:8500/v1/catalog/service/$other" | jq -er '.[0].ServiceID')
  answers 403 "$service" PUT "agent/service/deregister/$id"
  answers 403 "$service" PUT agent/service/register "{\"Name\": \"$other\"}"
done
await_match 30 'history names the workload' '*global:default:red:main:sleep:consul_default (login with nomad-workloads)*' admin history -key jobs/red/new

step 'the jobs end'
for job in red blue; do nomad job stop -detach $job >/dev/null; done
for job in red blue; do is NXDOMAIN response query c1 $job.service; done
is 0 logins length
answers 403 "$task" GET kv/jobs/blue/color
setup_consul -destroy || fail 'nomad setup consul -destroy'
is '' rules .ID
echo 'nomad: jobs log in, stay apart, and lose their tokens'
