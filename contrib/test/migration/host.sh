#!/usr/bin/env bash
# Runs inside a host, and sets it up as a user of Consul has it. Only the user consul can read Consul's files.
# Usage: host.sh ADDRESS 'SERVER-ADDRESS...'. The tokens are in MANAGEMENT_TOKEN, AGENT_TOKEN, DEFAULT_TOKEN and PROGRAM_TOKEN.
set -euo pipefail
address=$1
servers=$2

useradd --system consul
install -d -o consul -g consul -m 750 /opt/consul /etc/consul.d
consul_file() { install -o consul -g consul -m 640 /dev/stdin "/etc/consul.d/$1"; }

cat >/usr/lib/systemd/system/consul.service <<'UNIT'
[Service]
User=consul
LimitNOFILE=20000
ExecStart=/usr/local/bin/consul agent -config-dir /etc/consul.d
Restart=on-failure
[Install]
WantedBy=multi-user.target
UNIT

consul_file consul.hcl <<FILE
data_dir = "/opt/consul"
bind_addr = "$address"
retry_join = ["${servers// /\", \"}"]
retry_interval = "1s"
disable_update_check = true
enable_local_script_checks = true
acl {
  enabled = true
  default_policy = "deny"
  tokens {
    agent = "$AGENT_TOKEN"
    default = "$DEFAULT_TOKEN"
  }
}
FILE

# add_service NAME PORT CHECK
add_service() {
  consul_file "$1.hcl" <<FILE
service {
  name = "$1"
  port = $2
  token = "$PROGRAM_TOKEN"
  check {
    $3
    interval = "2s"
    timeout = "20s"
  }
}
FILE
}

# An open port shows the other agents that a host is alive, so its instances stay in DNS during a slow restart of muster.
add_web_server() {
  cat >/etc/systemd/system/web.service <<'UNIT'
[Service]
User=nobody
ExecStart=/usr/bin/python3 -m http.server 8080 --directory /srv
StandardError=null
[Install]
WantedBy=multi-user.target
UNIT
  systemctl -q enable --now web
}

# add_program SERVICE: runs a program that registers over HTTP. Its unit starts Consul even if that is disabled.
add_program() {
  add_web_server
  printf 'CONSUL_HTTP_ADDR=127.0.0.1:8500\nCONSUL_HTTP_TOKEN=%s\n' "$PROGRAM_TOKEN" >/etc/default/program
  cat >/etc/systemd/system/program.service <<UNIT
[Unit]
Wants=consul.service
After=consul.service
[Service]
User=nobody
EnvironmentFile=/etc/default/program
StateDirectory=program
ExecStart=/bin/bash /tests/migration/program.sh $1
[Install]
WantedBy=multi-user.target
UNIT
  systemctl -q enable --now program
}

case $HOSTNAME in
  server*)
    consul_file server.hcl <<FILE
server = true
bootstrap_expect = 3
addresses { dns = "127.0.0.1 $address" }
acl { tokens { master = "$MANAGEMENT_TOKEN" } }
FILE
    ;;&
  server3) add_program jobs ;;
  web1)
    add_service web 8080 'http = "http://127.0.0.1:8080/"'
    add_service db 5432 'args = ["/usr/local/bin/check-db"]'

    # The script works only for a user that may use sudo.
    echo 0 >/etc/db.status
    echo 'consul ALL=(root) NOPASSWD: /usr/bin/cat /etc/db.status' >/etc/sudoers.d/consul
    install /dev/stdin /usr/local/bin/check-db <<'SCRIPT'
#!/bin/sh
status=$(sudo -n cat /etc/db.status) || exit 1
exit "$status"
SCRIPT
    add_program shop
    ;;
  web2) add_program cart ;;
esac

systemctl -q enable --now consul
