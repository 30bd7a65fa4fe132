# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The service web becomes a unit, gets proxies, and is deployed.

# add_web HOST: runs and registers an instance.
add_web() {
  shell "$1" "mkdir -p site; echo 'hello from $1' >site/index.html; touch site/health"
  printf '[Service]\nExecStart=python3 -m http.server 8080 -d /root/site\n' |
    on "$1" tee /etc/systemd/system/web.service >/dev/null
  on "$1" systemctl start web
  page=$repo/contrib/docs/use/services.md define "$1" '"tags": ["v1"]' web
}

# serve_shop ADDRESS: serves HTTPS there.
serve_shop() {
  on web1 systemd-run -q openssl s_server -www -accept "$1:8443" -cert /etc/ssl/shop-ca.pem -key /root/shop.key
  await 30 "the shop listens on $1" on web1 curl -k "https://$1:8443"
}

open_page use/services.md
add_web web1
is 'hello from web1' fetch v1.web.service.consul:8080

on web1 openssl req -x509 -newkey ed25519 -nodes -subj /CN=shop \
  -addext subjectAltName=DNS:shop.example.com,DNS:shop.service.consul -keyout /root/shop.key -out /etc/ssl/shop-ca.pem
serve_shop 127.0.0.1
define web1 tls_ca_file shop
stays_out shop 'connection refused'
serve_shop "$(address_of web1)"

# As use/lookups.md says, a caller accepts only those names that the certificate lists.
on web1 cat /etc/ssl/shop-ca.pem | on server1 tee /root/shop-ca.pem >/dev/null
is 200 status_of --cacert /root/shop-ca.pem https://shop.service.consul:8443
exits 60 fetch --cacert /root/shop-ca.pem https://shop.service.dc1.consul:8443

define web1 enable_local_script_checks scripts
printf '#!/bin/sh\n' | on web1 install /dev/stdin /usr/local/bin/check-uploads
define web1 check-uploads uploads
is "$(address_of web1)" lookup uploads
on web1 rm /etc/muster.d/uploads.json
on web1 muster reload

open_page use/proxies.md
nginx=$(address_of server2)
on server2 systemctl start nginx
save server2 nginx proxy_pass /etc/nginx/nginx.conf
on server2 systemctl reload nginx

haproxy=$(address_of server3)
on server3 systemctl start haproxy
save server3 haproxy server-template /etc/haproxy/haproxy.cfg
on server3 systemctl reload haproxy
for proxy in "$nginx" "$haproxy"; do is 'hello from web1' fetch "$proxy"; done

on web1 muster maint -enable -service web
await_match 15 'HAProxy drops the last instance' 503 status_of "$haproxy"
await_match 15 'nginx drops it' 502 status_of "$nginx"
on web1 muster maint -disable -service web
for proxy in "$nginx" "$haproxy"; do await_match 15 'it is back' 'hello from web1' fetch "$proxy"; done

open_page use/maintenance.md
add_web server2
greetings() { fetch "$1/?[1-20]" | sort -u; }
for proxy in "$nginx" "$haproxy"; do is 'hello from server2 hello from web1' greetings "$proxy"; done

spawn requests shell server1 "until [ -e deployed ]; do
  curl -fsS -m 10 --fail-early web.service.consul:8080 $nginx $haproxy; sleep 0.05; done"
requests=$!
await 30 'the caller sends requests' test -s "$tmp/requests.log"
for host in web1 server2; do run $host 'systemctl restart web'; done
shell server1 'touch deployed'
wait $requests || fail 'the deployment has lost a request'
echo "ok: $(wc -l <"$tmp/requests.log") requests during the deployment"

save web1 ini ExecStop= /etc/systemd/system/web.service.d/drain.conf
on web1 systemctl daemon-reload
on web1 systemctl stop web
await_match 30 'the unit has drained its instance' '*maintenance*' call muster why web
on web1 systemctl start web
is 'hello from server2 hello from web1' greetings "$nginx"
