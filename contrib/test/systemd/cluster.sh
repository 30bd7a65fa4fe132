# shellcheck shell=bash disable=SC2154 # uses lib.sh
# The README's cluster, on four booted hosts. run.sh sources it.

hosts=(server1 server2 server3 web1)
on() { podman exec -i "$@"; }

step 'four hosts with the package'
for host in "${hosts[@]}"; do
  boot "$host"
  on "$host" sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
done

step 'one command for each host'
on server1 muster init | tee "$tmp/init.out" | grep -v ^muster1_
for host in server2 server3; do grep ^muster1_ "$tmp/init.out" | sed -n 1p | on $host muster enroll; done
for _ in first again; do grep ^muster1_ "$tmp/init.out" | sed -n 2p | on web1 muster enroll; done
is 'muster:muster 600 root:muster 640 root:root 600' \
  on server1 stat -c '%U:%G %a' /var/lib/muster/tls/agent-key.pem /etc/muster.d/enrolment.json /etc/muster.d/tokens/management.token

step 'the main job, with no further step'
alive() { on "$1" muster members | awk '$3 == "alive" { print $1 }'; }
address=$(on web1 hostname -i)
echo '{"service": {"name": "web", "port": 8080}}' | on web1 tee /etc/muster.d/web.json >/dev/null
on web1 muster reload
for host in "${hosts[@]}"; do
  is "${hosts[*]}" alive "$host"
  is "$address" on "$host" dig @127.0.0.1 -p 8600 web.service.consul +short
  on "$host" muster why web.service.consul | has "$address" || fail "$host: why does not name the instance"
done
on web1 muster resolver apply >/dev/null
is "$address" on web1 dig +short +time=2 @127.0.0.53 web.service.consul
for host in "${hosts[@]}"; do
  await 30 "doctor on $host" on "$host" muster doctor
  ! grep -i 'denied\|403' "$tmp/output" || fail "$host: doctor lacks a permission"
done

step 'others need a token'
status_of() { on "$1" curl -s -o /dev/null -w '%{http_code}' "${@:3}" "http://127.0.0.1:8500$2"; }
is 403 status_of web1 /metrics
token=$(on server1 muster acl token create -policy-name prometheus | awk '/SecretID/ { print $2 }')
is 200 status_of web1 /metrics -H "Authorization: Bearer $token"
is 200 status_of server2 /ui/
! on web1 runuser -u nobody muster reload 2>/dev/null || fail 'another user has the token of the host'

step 'a purge removes the credentials'
on server1 dpkg --purge muster >/dev/null 2>&1
on server1 test ! -e /etc/muster.d || fail 'purge left files behind'
podman rm -f -t 0 "${hosts[@]}" >/dev/null
