# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Takes a server and a client without bind_addr from the last release through the upgrade, more addresses, and a
# reboot with a late lease. A program on each host calls getaddrinfo all the time. run.sh sources it.

declare -A lease=([server1]=10.77.0.11 [web1]=10.77.0.21)

# member_address HOST NODE: prints the address of NODE if HOST sees it alive.
member_address() { json ".[] | select(.Name == \"$2\").Addr" members_at "$1"; }
members_at() { on "$1" muster members -status alive "${@:2}"; }

# node_in_dns HOST NODE: prints the addresses that a program on HOST gets for NODE.
node_in_dns() { on "$1" getent ahostsv4 "$2.node.consul" | awk '$2 == "STREAM" {print $1}'; }

# all_have_their_lease fails unless each host knows each host by its lease, in gossip and in DNS.
# Both may still be from before the last step. So the client also registers a new service, which needs the server.
registrations=0
all_have_their_lease() {
  local host node
  registrations=$((registrations + 1))
  # An agent that changes its address closes HTTP for a moment.
  await 30 'a registration' on web1 muster services register -name "new-$registrations"

  for host in server1 web1; do
    is "${lease[web1]}" on $host dig +short "new-$registrations.service.consul"
    for node in server1 web1; do
      is "${lease[$node]}" member_address $host $node
      is "${lease[$node]}" node_in_dns $host $node
    done
  done
}

lookup_count() { on "$1" grep -c . /var/log/lookups.json; }
has_looked_up() { [ "$(lookup_count "$1")" -ge "$2" ]; }

# no_lookup_failed waits for more lookups on each host. It fails unless all lookups so far have found the service.
no_lookup_failed() {
  local host summary
  for host in server1 web1; do
    await 30 "lookups on $host" has_looked_up $host $(($(lookup_count $host) + 25))

    summary=$(on $host jq -sc '{lookups: length, slowest: map(.seconds) | max, results: map(.result) | unique}' /var/log/lookups.json)
    jq -e '.results == ["192.0.2.80"]' <<<"$summary" >/dev/null || fail "$host: $summary"
    echo "ok: $host: $summary"
  done
}

# add_unit HOST NAME: installs the unit on stdin, and starts it now and at each boot.
add_unit() {
  { cat; printf '[Install]\nWantedBy=multi-user.target\n'; } | on "$1" tee "/etc/systemd/system/$2.service" >/dev/null
  on "$1" systemctl -q enable --now "$2"
}

step 'a server and a client of the last release'
boot server1 12 --ip "${lease[server1]}"
boot web1 13 --ip "${lease[web1]}"
for host in server1 web1; do on $host sh -c "dpkg -i /packages/old/$last_release/*.deb" >/dev/null; done
on server1 muster init | grep ^muster1_ | sed -n 2p | on web1 muster enroll

# The service is on neither host, so that it stays in DNS while a host is down.
# shellcheck disable=SC2016 # the shell in the container expands it
on server1 sh -c 'curl -fsS -o /dev/null -X PUT -d @- -H "Authorization: Bearer $(cat /etc/muster.d/tokens/management.token)" \
  http://127.0.0.1:8500/v1/catalog/register' <<<'{"Node": "elsewhere", "Address": "192.0.2.80", "Service": {"Service": "db"}}'

# Each host has one of the ways to port 53.
on server1 bash -e -c "$(block_with "$repo/contrib/docs/run/install.md" sh port53.json)"
on web1 bash -e -c "$(block_with "$repo/contrib/docs/run/install.md" sh muster-dns.socket)" 2>/dev/null

for host in server1 web1; do
  on $host systemctl -q disable --now systemd-resolved
  on $host sh -c 'rm /etc/resolv.conf && echo "nameserver 127.0.0.1" >/etc/resolv.conf'
  is 192.0.2.80 on $host dig +short db.service.consul

  add_unit $host lookups <<'UNIT'
[Unit]
After=nss-lookup.target
[Service]
ExecStart=python3 /tests/systemd/lookups.py db.service.consul
StandardOutput=append:/var/log/lookups.json
UNIT
done
all_have_their_lease
no_lookup_failed

step "Docker's bridge comes before the upgrade, so the new agents start on hosts with two addresses"
for host in server1 web1; do
  add_unit $host docker0 <<'UNIT'
[Unit]
Before=muster.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link add docker0 up type bridge
ExecStart=ip address add 172.17.0.1/16 dev docker0
UNIT
done

step 'the upgrade'
for host in server1 web1; do
  on $host sh -c 'dpkg -i /packages/new/*.deb' >/dev/null
  # shellcheck disable=SC2016 # the shell in the container expands it
  on $host sh -c 'cmp /usr/bin/muster "/proc/$(systemctl show -P MainPID muster)/exe"' || fail "$host runs the old agent"
done
all_have_their_lease
no_lookup_failed

step 'a VPN and a floating address, then a reload and a restart'
for host in server1 web1; do
  number=${lease[$host]##*.}
  add_unit $host vpn <<UNIT
[Unit]
Before=muster.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=ip link add wg0 up type veth peer name far-end
ExecStart=ip link set far-end up
ExecStart=ip address add 10.8.0.$number/24 dev wg0
UNIT
  on $host ip address add "10.77.0.1$number/32" dev eth0

  on $host systemctl reload muster
  on $host systemctl restart muster
done
all_have_their_lease
no_lookup_failed

# reboot_without_lease HOST: boots a host again. Its bridge and its VPN come up, but eth0 has no address.
reboot_without_lease() {
  on "$1" tee /etc/systemd/system/no-lease.service >/dev/null <<'UNIT'
[Unit]
Before=muster.service
[Service]
Type=oneshot
ExecStart=ip -4 address flush dev eth0
UNIT
  on "$1" systemctl -q add-wants multi-user.target no-lease

  podman stop -t 60 "$1" >/dev/null
  podman start "$1" >/dev/null
  await 60 "$1 has booted" podman exec "$1" systemctl is-system-running
  is active on "$1" systemctl is-active muster
  is 0 on "$1" systemctl show -P NRestarts muster
}

for host in web1 server1; do
  step "$host reboots, and its lease comes late"
  reboot_without_lease $host
  no_lookup_failed
  is "${lease[$host]}" node_in_dns $host $host # and not the address of the bridge, the VPN or loopback

  on $host ip address add "${lease[$host]}/16" dev eth0
  all_have_their_lease
  no_lookup_failed
done

step 'the client gets a new lease'
on web1 ip address del "${lease[web1]}/16" dev eth0
lease[web1]=10.77.0.22
on web1 ip address add "${lease[web1]}/16" dev eth0
all_have_their_lease
no_lookup_failed

podman rm -f -t 0 server1 web1 >/dev/null
