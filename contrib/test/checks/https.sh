# shellcheck shell=bash disable=SC2154 # a part of run.sh
# The manual's check for HTTPS, against Caddy in front of a program.

step 'Caddy and its backend'
openssl req -x509 -newkey ed25519 -nodes -subj /CN=shop -addext subjectAltName=DNS:shop.example.com \
  -keyout shop.key -out shop-ca.pem 2>openssl.log
chmod 644 shop-ca.pem
cat >Caddyfile <<CADDY
{
  admin off
  auto_https off
}
https://shop.example.com:8443 {
  tls shop-ca.pem shop.key
  reverse_proxy 127.0.0.1:8000
}
CADDY
spawn caddy env "HOME=$tmp" caddy run --config Caddyfile
run_nginx 'server { listen 127.0.0.1:8000; return 200 open; }'

recipe 'An HTTPS check' json | sed "s|/etc/ssl|$tmp|" >shop.json
add_client a <shop.json
passes shop

step 'the backend dies'
stop "$nginx"
fails shop '502 Bad Gateway'

step 'without Host, the check would not notice'
change_services a < <(jq 'del(.service.check.header)' shop.json)
passes shop
