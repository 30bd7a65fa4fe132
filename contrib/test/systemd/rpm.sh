#!/usr/bin/env bash
# The rpm, without a database of rpms that could know what it depends on.
. /tests/host.sh
install() { rpm --nodeps "$@" /packages/new/*.rpm; }

install -i
settings "$(service 80)"
systemctl enable --now muster 2>/dev/null
systemctl enable muster-dns.socket 2>/dev/null && systemctl restart muster
[ "$(port53)" = 192.0.2.80 ] || fail 'no answer on port 53'
steadily install -U --force
[ -s /etc/muster.d/site.json ] || fail 'the upgrade took the configuration'
rpm -e muster
[ ! -e /usr/bin/muster ] && [ -e /var/lib/muster/node-id ] || fail 'it took too much, or too little'
[ "$(systemctl is-active muster)" = inactive ] || fail 'it still runs'
echo 'rpm passed'
