# shellcheck shell=bash disable=SC2154 # uses lib.sh
# The steps of contrib/docs/start.md and use/monitoring.md, on four booted hosts. run.sh sources it.

hosts=(server1 server2 server3 web1)
declare -A debian_of=([server1]=12 [server2]=12 [server3]=13 [web1]=13)

# from_page HOST TEXT: runs the sh block of these pages that contains TEXT, or else the host's commands in transcripts that do.
# The steps up to the installation are left out, because the hosts have no network.
from_page() {
  local commands
  commands=$(awk -v prompt="$1\$ " -v text="$2" '
    /^## Start a secure cluster/ { installed = 1 }
    !installed { next }
    /^```/ { if (kind == "```sh" && index(block, text)) printf "%s", block; kind = $0; block = ""; next }
    { block = block $0 "\n" }
    index($0, prompt) == 1 && index($0, text) { print substr($0, length(prompt) + 1) }' "$repo"/contrib/docs/{start,use/monitoring}.md)
  [ -n "$commands" ] || fail "the pages have no command with $2"
  podman exec -w /root "$1" bash -e -o pipefail -c "$commands"
}

# add_job TEXT: gives Prometheus the job of use/monitoring.md that contains TEXT.
add_job() {
  local job
  job=$(block_with "$repo/contrib/docs/use/monitoring.md" yaml "$1")
  on server1 tee -a /etc/prometheus/prometheus.yml <<<"$job" >/dev/null
  on server1 systemctl restart prometheus
}

step 'four hosts with the package'
for host in "${hosts[@]}"; do
  boot "$host" "${debian_of[$host]}"
  on "$host" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
done
# Prometheus is copied from this machine, because its dependencies would double the size of the image.
tar -C / -c usr/bin/{prometheus,promtool} lib/systemd/system/prometheus.service etc/prometheus/prometheus.yml etc/default/prometheus |
  on server1 tar -C / -x
on server1 useradd --system --create-home --home-dir /var/lib/prometheus prometheus

step 'one command for each host'
from_page server1 'muster init' | tee "$tmp/init.out" | grep -v ^muster1_
for host in server2 server3; do grep ^muster1_ "$tmp/init.out" | sed -n 1p | on $host muster enroll; done
for _ in first again; do grep ^muster1_ "$tmp/init.out" | sed -n 2p | on web1 muster enroll; done
is 'muster:muster 600 root:muster 640 root:root 600' \
  on server1 stat -c '%U:%G %a' /var/lib/muster/tls/agent-key.pem /etc/muster.d/enrolment.json /etc/muster.d/tokens/management.token

step 'the main job, with no further step'
address=$(on web1 hostname -i)
from_page web1 /etc/muster.d/web.json
from_page web1 site
from_page web1 'muster reload'
on web1 muster services register -name exporter -port 9100 -tag metrics
on server1 sed -i 's/scrape_interval: *15s/scrape_interval: 1s/' /etc/prometheus/prometheus.yml # to save time
from_page server1 'install -m 600'
from_page server1 'job_name: muster'
add_job 'job_name: services'
for host in "${hosts[@]}"; do
  is "${hosts[*]}" members alive on "$host" muster
  is "$address" on "$host" dig @127.0.0.1 -p 8600 web.service.consul +short
  on "$host" muster why web.service.consul | has "$address" || fail "$host: why does not name the instance"
done
from_page server1 'resolver apply' >/dev/null
is 'hello from web1' from_page server1 curl
for host in "${hosts[@]}"; do
  await 30 "doctor on $host" on "$host" muster doctor
  has_no -iE 'denied|answered 403' "$tmp/output" || fail "$host: doctor lacks a permission: $(grep -v ^ok "$tmp/output")"
done
on web1 kill "$(on web1 pidof python3)"
await_match 30 'why names the failed check' '*NXDOMAIN*connection refused*' from_page web1 'muster why'

step 'Prometheus'
await_match 30 'the agent is scraped' '*=> 1 @*' from_page server1 promtool
await_match 30 'the tagged instance is a target' "*$address:9100*" on server1 promtool query instant http://127.0.0.1:9090 'up{job="exporter"}'

step 'others need a token'
status_of() { on "$1" curl -s -o /dev/null -w '%{http_code}' "${@:3}" "http://127.0.0.1:8500$2"; }
is 403 status_of web1 /metrics
token=$(json .SecretID on server1 muster acl token create -policy-name prometheus)
is 200 status_of web1 /metrics -H "Authorization: Bearer $token"
is 200 status_of server2 /ui/
exits 1 on web1 runuser -u nobody muster reload 2>/dev/null || fail 'another user has the token of the host'

step 'the token of a host goes only to its agent'
is "${hosts[*]}" json '.[].Node' on server1 muster host list -http-addr localhost:8500
on web1 systemctl stop muster
on web1 systemd-run -q --unit other --uid nobody python3 -m http.server -b 127.0.0.1 -d /usr/share/muster 8500
await_match 30 "another user's listener" '*nothing was sent*belongs to user 65534*' on web1 muster members
on web1 systemctl stop other

step 'Prometheus scrapes all hosts'
for host in "${hosts[@]}"; do
  from_page "$host" scrape.json
  await 30 "$host is ready" on "$host" muster ready
done
instances() { on server1 dig @127.0.0.1 -p 8600 muster.service.consul +short | wc -l; }
is 4 instances # Prometheus asks only once a minute
on server1 sed -i '/job_name: muster/,/targets:/d' /etc/prometheus/prometheus.yml
add_job 'sd?service=muster'
await_match 60 'four agents are scraped' '*=> 4 @*' on server1 promtool query instant http://127.0.0.1:9090 'sum(up{job="muster", instance!~"127.*"})'

step 'a client is uninstalled as run/install.md says'
on web1 muster resolver apply >/dev/null
on web1 tee /etc/apt/apt.conf.d/yes <<<'APT::Get::Assume-Yes "true";' >/dev/null
for text in 'resolver undo' 'apt remove'; do
  commands=$(block_with "$repo/contrib/docs/run/install.md" sh "$text")
  podman exec web1 bash -e -c "$commands" >>"$tmp/uninstall.log" 2>&1 || fail "$commands"
done
is 'server1 server2 server3' members alive on server1 muster
is web1 members left on server1 muster
on web1 test ! -e /etc/systemd/resolved.conf.d/muster.conf || fail 'systemd-resolved still forwards to muster'
is '' on web1 systemctl list-units --no-legend --state=active,activating,failed 'muster*'

step 'a purge removes the credentials'
on server1 rm /etc/muster.d/scrape.json /etc/muster.d/scrape-service.json # a purge keeps the operator's files
on server1 dpkg --purge muster >/dev/null 2>&1
on server1 test ! -e /etc/muster.d || fail 'purge left files behind'
podman rm -f -t 0 "${hosts[@]}" >/dev/null
