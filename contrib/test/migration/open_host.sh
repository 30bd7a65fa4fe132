#!/usr/bin/env bash
# Runs inside a host, and sets up a Consul without ACLs in the style that the host's name selects.
# Usage: open_host.sh ADDRESS SERVER-ADDRESS
set -euo pipefail
address=$1
server=$2

useradd --system consul
install -d -o consul -g consul -m 755 /opt/consul /etc/consul.d
consul_file() { install -o consul -g consul -m 640 /dev/stdin "/etc/consul.d/$1"; }

consul_file consul.hcl <<FILE
data_dir = "/opt/consul"
bind_addr = "$address"
retry_interval = "1s"
retry_interval_wan = "1s"
disable_update_check = true
enable_local_script_checks = true
FILE
join_the_server() { echo "retry_join = [\"$server\"]" | consul_file join.hcl; }

# add_unit NAME: reads the sections Unit and Service.
add_unit() {
  cat - <(printf '[Install]\nWantedBy=multi-user.target\n') >"/etc/systemd/system/$1.service"
  systemctl -q enable "$1"
}

# add_consul_unit [UNIT-LINE [SERVICE-LINES]]
add_consul_unit() {
  add_unit consul <<UNIT
[Unit]
${1:-}
[Service]
User=consul
ExecStart=/usr/local/bin/consul agent -config-dir /etc/consul.d
Restart=on-failure
${2:-}
UNIT
}

add_init_script() {
  install /dev/stdin /etc/init.d/consul <<'SCRIPT'
#!/bin/sh
### BEGIN INIT INFO
# Provides: consul
# Default-Start: 2 3 4 5
# Default-Stop: 0 1 6
### END INIT INFO
case $1 in
  start)
    start-stop-daemon --start --background --make-pidfile --pidfile /run/consul.pid --chuid consul \
      --exec /usr/local/bin/consul -- agent -config-dir /etc/consul.d
    ;;
  stop) start-stop-daemon --stop --oknodo --retry 10 --pidfile /run/consul.pid ;;
esac
SCRIPT
  update-rc.d consul defaults
}

# add_service NAME [MORE-KEYS]
add_service() { echo "service { name = \"$1\", port = 80 ${2:+, $2} }" | consul_file "$1.hcl"; }

add_local_resolver() {
  add_unit dnsmasq <<'UNIT'
[Service]
ExecStart=/usr/sbin/dnsmasq -k --conf-file=/dev/null --no-resolv --bind-interfaces --listen-address=127.0.0.1 \
  --server=/consul/127.0.0.1#8600
UNIT
  systemctl start dnsmasq
}

case $HOSTNAME in
  server1)
    echo 'server = true, bootstrap_expect = 1' | consul_file server.hcl
    add_consul_unit
    ;;
  far)
    echo "server = true, bootstrap_expect = 1, datacenter = \"dc2\", retry_join_wan = [\"$server\"]" | consul_file server.hcl
    add_service mail
    add_consul_unit
    ;;
  web1)
    join_the_server
    printf '#!/bin/sh\ntest ! -e /run/only-for-consul || pgrep -x consul || exit 2\n' | install /dev/stdin /etc/consul.d/check-web
    add_service web 'check { args = ["/etc/consul.d/check-web"], interval = "1s" }'
    add_init_script
    add_local_resolver
    ;;
  web2)
    join_the_server
    add_service cart
    add_consul_unit FailureAction=poweroff $'ExecStartPre=+/usr/bin/touch /run/prepared\nExecStopPost=+/usr/bin/rm /run/prepared'
    printf '[Unit]\nRequires=consul.service\n[Service]\nExecStart=/usr/bin/sleep infinity\n' | add_unit shop
    add_local_resolver
    ;;
  vault)
    join_the_server
    add_service vault
    mkdir -m 755 /etc/tls
    (cd /etc/tls && consul tls ca create && consul tls cert create -server && chmod 644 ./*) >/dev/null
    consul_file tls.hcl <<'FILE'
ports { http = -1, https = 8501 }
cert_file = "/etc/tls/dc1-server-consul-0.pem"
key_file = "/etc/tls/dc1-server-consul-0-key.pem"
FILE
    add_consul_unit
    ;;
esac

systemctl daemon-reload
systemctl start consul
