#!/usr/bin/env bash
# Tests the rpm. run.sh runs it inside a container, whose empty rpm database cannot resolve dependencies.
. "$(dirname "$0")/host.sh"
install_rpm() { rpm --nodeps "$@" /packages/new/*.rpm; }

install_rpm -i
configure "$(service 80)"
systemctl enable --now muster 2>/dev/null
systemctl enable muster-dns.socket 2>/dev/null
systemctl restart muster
[ "$(query_web)" = 192.0.2.80 ] || fail 'no answer on port 53'
without_outage install_rpm -U --force
[ -s /etc/muster.d/site.json ] || fail 'the upgrade removed the configuration'
rpm -e muster
[[ ! -e /usr/bin/muster && -e /var/lib/muster/node-id ]] || fail 'removal must delete the binary and keep the state'
[ "$(systemctl is-active muster)" = inactive ] || fail 'the agent is still running'
echo 'rpm passed'
