#!/usr/bin/env bash
# The deb, from the released version on.
. /tests/host.sh

if ls /packages/old/*.deb >/dev/null 2>&1; then
  echo '-- upgrade from the released version'
  dpkg -i /packages/old/*.deb >/dev/null
  settings "$(service 80)"
  systemctl enable --now muster-dns.socket 2>/dev/null
  systemctl enable --now muster 2>/dev/null
  until [ "$(port53)" = 192.0.2.80 ]; do sleep 0.1; done
  muster kv put color blue >/dev/null
  steadily dpkg -i /packages/new/*.deb >/dev/null
  [ "$(muster kv get color)" = blue ] || fail 'the upgrade lost the state'
  dpkg --purge muster >/dev/null 2>&1
fi

echo '-- install, then port 53 while the agent runs'
dpkg -i /packages/new/*.deb >/dev/null
settings "$(service 80)"
systemctl enable --now muster 2>/dev/null
systemctl enable muster-dns.socket 2>/dev/null && systemctl restart muster
[ "$(port53)" = 192.0.2.80 ] || fail 'no answer on port 53'

echo '-- restarts'
steadily systemctl restart muster

echo '-- a stop lasts, and a start brings port 53 back'
systemctl stop muster
! port53 >/dev/null || fail 'it still answers'
[ "$(systemctl is-active muster)" = inactive ] || fail 'a query started it again'
systemctl start muster
[ "$(port53)" = 192.0.2.80 ] || fail 'no answer after a start'

echo '-- reload, also without HTTP'
settings "\"ports\": {\"http\": -1}, $(service 80)"
systemctl restart muster
settings "\"ports\": {\"http\": -1}, $(service 81)"
systemctl reload muster
# The catalog has the change a moment later.
for _ in $(seq 50); do
  [ "$(port53)" = 192.0.2.81 ] && break
  sleep 0.1
done
[ "$(port53)" = 192.0.2.81 ] || fail 'the reload changed nothing'
settings "\"ports\": {\"http\": -2}, $(service 82)"
! systemctl reload muster 2>/dev/null || fail 'a mistake is said to be reloaded'
[ "$(port53)" = 192.0.2.81 ] || fail 'a mistake changed something'
journalctl -u muster -p err --no-pager | grep 'ports.http' >/dev/null || fail 'no error in the journal'
settings "$(service 80)"
systemctl restart muster

echo '-- a file that only root reads'
chmod 0600 /etc/muster.d/site.json
chgrp root /etc/muster.d/site.json
! systemctl restart muster 2>/dev/null || fail 'it started'
systemctl stop muster
journalctl -u muster -p err --no-pager | grep 'chgrp muster\|root:muster' >/dev/null || fail 'the error does not name the cure'
settings "$(service 80), \"check\": {\"id\": \"ping\", \"icmp\": \"127.0.0.1\", \"interval\": \"1s\"}"
systemctl start muster

echo '-- ping'
tries=0
until [ "$(muster checks -format json | jq -r '.[].Status' | sort -u)" = passing ]; do
  [ $((tries += 1)) -lt 50 ] || fail "$(muster checks)"
  sleep 0.1
done

echo '-- a killed backend of another user leaves DNS long before its next check'
backend() { # perl is part of every Debian
  systemd-run -q --unit backend --collect -p User=nobody perl -MIO::Socket::INET -e \
    'my $l = IO::Socket::INET->new(LocalAddr => "127.0.0.1:9001", Listen => 16, ReuseAddr => 1) or die; 1 while $l->accept'
}
answers() { # ADDRESS, within 10 s
  local tries=0
  until [ "$(port53)" = "$1" ]; do
    [ $((tries += 1)) -lt 100 ] || fail "the answer is not '$1': $(muster checks)"
    sleep 0.1
  done
}
settings "$(service 80), \"check\": {\"id\": \"backend\", \"tcp\": \":9001\", \"interval\": \"1h\"}"
backend
systemctl reload muster
tries=0
until muster checks | grep 'backend.* watched  *passing' >/dev/null; do
  [ $((tries += 1)) -lt 100 ] || fail "$(muster checks)"
  sleep 0.1
done
answers 192.0.2.80
systemctl kill -s KILL backend
answers ''
backend
answers 192.0.2.80

echo '-- the resolver, until the package goes'
muster resolver apply >/dev/null
[ "$(dig +short +time=2 @127.0.0.53 web.service.consul)" = 192.0.2.80 ] || fail 'systemd-resolved does not ask muster'
rm /etc/muster.d/site.json # it is not the package's, which would leave the directory for it
dpkg --purge muster >/dev/null 2>&1
[ ! -e /etc/systemd/resolved.conf.d/muster.conf ] || fail 'systemd-resolved still asks muster'
[ ! -e /etc/muster.d ] && [ ! -e /var/lib/muster ] || fail 'purge left something'
systemctl --failed --no-legend | grep . && fail 'a unit failed'
echo 'deb passed'
