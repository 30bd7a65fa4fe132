# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A watch writes HAProxy's servers, and a canary gets its share of the requests of glibc and of HAProxy. At the end, the
# service web and HAProxy are as the part "web" has left them.

open_page use/lookups.md
on server3 cp /etc/haproxy/haproxy.cfg /root/haproxy.former
on server3 tee /etc/haproxy/haproxy.head >/dev/null <<'HAPROXY'
defaults
  mode http
  timeout connect 5s
  timeout client 30s
  timeout server 30s

frontend web
  bind :80
  default_backend web

backend web
HAPROXY
block server3 sh haproxy.head | on server3 install /dev/stdin /usr/local/bin/write-upstreams
save server3 ini write-upstreams /etc/systemd/system/web-upstreams.service
run server3 'enable --now'

# upstreams prints the hosts in HAProxy's file, and through_haproxy those that serve its requests.
upstreams() { on server3 sed -n 's/^  server .* "\(.*\):8080"$/\1/p' /etc/haproxy/haproxy.cfg; }
through_haproxy() { greetings "$(address_of server3)"; }
addresses_of() { for host; do address_of "$host"; done; }

is "$(one_line addresses_of web1 server2)" upstreams
is 'hello from server2 hello from web1' through_haproxy

step 'a critical instance leaves the proxy, although the handler fails at first'
on server3 mv /etc/haproxy/haproxy.head /root
on server2 rm /root/site/health
await_match 30 'the handler has failed' '*handler ended with exit code 1*' on server3 journalctl --no-pager -u web-upstreams
on server3 mv /root/haproxy.head /etc/haproxy
is 'hello from web1' through_haproxy

step 'the watch follows a change while its host was off'
podman stop -t 90 server3 >/dev/null
on server2 touch /root/site/health
podman start server3 >/dev/null
await 90 'the watch runs again' podman exec server3 systemctl is-active web-upstreams
is 'hello from server2 hello from web1' through_haproxy

step 'instances that all answer 429 stay in the proxy'
on web1 tee /root/busy.py >/dev/null <<'PYTHON'
import http.server

class Busy(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_error(429)

http.server.HTTPServer(("", 8080), Busy).serve_forever()
PYTHON
on server2 systemctl stop web
on web1 rm /etc/systemd/system/web.service.d/drain.conf
on web1 systemctl daemon-reload
on web1 systemctl stop web
is '' upstreams
on web1 systemd-run -q -u busy python3 /root/busy.py
is warning json '.[] | select(.ServiceID == "web").Status' on web1 muster checks
is "$(address_of web1)" upstreams
is 429 status_of "$(address_of server3)"

on web1 systemctl stop busy
for host in web1 server2; do on $host systemctl start web; done
on server3 systemctl disable --now web-upstreams
on server3 cp /root/haproxy.former /etc/haproxy/haproxy.cfg
on server3 systemctl reload haproxy

open_page use/maintenance.md
add_web server3
for host in web1 server2; do
  on $host cp /etc/muster.d/web.json /root/web.former
  define $host '"passing": 2560' web
done
define server3 '"canary"' web
is "$(address_of server3)" lookup canary.web
await_match 30 'why explains the light address' '*in only 10 % of the answers*' call muster why web

# canary_gets LEAST MOST HOST URL: counts how many of 600 requests from a host reach the canary. Each curl resolves the
# name anew, with glibc. Chance leaves the ranges below less than once in a million runs.
canary_gets() {
  local count
  shell "$3" "for _ in \$(seq 600); do curl -fsS -m 5 $4; done" >"$tmp/greetings"
  count=$(matches -c server3 "$tmp/greetings")
  ((count >= $1 && count <= $2)) || fail "the canary has got $count of 600 requests from $3 to $4"
  echo "ok: the canary has got $count of 600 requests from $3 to $4"
}

step 'the canary and glibc'
# On the canary's own host, glibc takes it whenever the answer has it: 60 times, and without the weights 600 times. On
# another host, glibc may prefer another instance in every answer.
on server3 muster resolver apply >/dev/null
canary_gets 25 105 server3 web.service.consul:8080
on server3 muster resolver undo >/dev/null
canary_gets 0 105 server1 web.service.consul:8080

step 'the canary and HAProxy'
# HAProxy goes round by weight, so the canary gets 600 / 21 = 29 requests, and without the weights 200.
haproxy_has_canary() { shell server1 "curl -fsS -m 5 '$(address_of server3)/?[1-21]'" | matches -c server3; }
is 1 haproxy_has_canary
canary_gets 20 40 server1 "$(address_of server3)"

on server3 rm /etc/muster.d/web.json
on server3 muster reload
on server3 systemctl stop web
for host in web1 server2; do
  on $host cp /root/web.former /etc/muster.d/web.json
  on $host muster reload
done
is 'hello from server2 hello from web1' greetings "$nginx"
