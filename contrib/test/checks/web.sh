# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The default check. Each of three instances is gunicorn behind nginx, so its port stays open whatever gunicorn does.

declare -A backend=()
run_backend() {
  spawn "gunicorn-$1" env "HANG_FILE=$tmp/$1.hangs" gunicorn --bind "${ip[$1]}:8000" app:app
  backend[$1]=$!
}

# view prints the hosts in DNS, and then those that pass. In that order, a host that still passes did so during the query.
view() {
  local in_dns
  in_dns=$(one_line query server web.service | sed "s/${ip[a]}/a/; s/${ip[b]}/b/; s/${ip[c]}/c/")
  echo "DNS: $in_dns; passing: $(one_line passing web)"
}
shows() { await_match 60 "$1" "$1" view; }
all_well='DNS: a b c; passing: a b c'

step 'three instances'
cp "$repo/contrib/test/checks/app.py" .
recipe 'Register a service' json >web.json
is '{"http":"/health"}' jq -c .service.check web.json

sites=''
for host in a b c; do
  run_backend $host
  sites+="server { listen ${ip[$host]}:8080; location / { proxy_pass http://${ip[$host]}:8000; } }"
done
run_nginx "$sites"
for host in a b c; do add_client $host <web.json; done
shows "$all_well"

step 'a backend dies, and returns'
stop "${backend[a]}"
shows 'DNS: b c; passing: b c'
await_match 30 'nginx answers for it' 'critical: *502 Bad Gateway*' results
run_backend a
shows "$all_well"

step 'one hangs: it leaves DNS while it still passes'
touch b.hangs
shows 'DNS: a c; passing: a b c'
rm b.hangs
shows "$all_well"

step 'all hang: they stay until the timeout'
touch a.hangs b.hangs c.hangs
# The first to be slow leaves DNS until the second is slow too.
late() { api server /metrics | awk '/^muster_service_instances_late.*service="web"/ { print $2 }'; }
is 3 late
shows "$all_well"
shows 'DNS: ; passing: '
await_match 30 'the timeout has decided' 'critical: *no answer within 10s*' results

rm ./*.hangs
shows "$all_well"
