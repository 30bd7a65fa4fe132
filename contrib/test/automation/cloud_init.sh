# shellcheck shell=bash disable=SC2154 # uses site.sh
# cloud-init enrolls a host that boots before the servers are up. The host then shuts down and returns, also after it
# was revoked for its absence, and is created again.

create_cloud1() {
  power_on cloud1 automation --ip "${address[cloud1]}" --mac-address 02:00:00:00:00:31 \
    -v "$tmp/seed:/var/lib/cloud/seed/nocloud:ro"
}

# cloud1_serves waits for cloud-init, and starts the service.
cloud1_serves() {
  await_match 180 'cloud-init ends' '*status: done*DataSourceNoCloud*' on cloud1 cloud-init status --long
  await 180 'the host has enrolled' on cloud1 systemctl -q is-active muster-enroll
  is 'active active' on cloud1 systemctl is-active muster-drain muster-leave

  on cloud1 systemctl enable -q --now /tests/automation/web.service
  is "${address[web1]} ${address[cloud1]}" lookup server1 web
  is "${address[server1]}" resolve_at_cloud1 server1.node.consul
}

resolve_at_cloud1() { on cloud1 getent ahostsv4 "$1" | awk '$2 == "STREAM" {print $1}'; }
enrolment_log() { on cloud1 journalctl -u muster-enroll -u muster-return; }
cloud1_is_revoked() { on server2 muster host list | has '^cloud1 .*revoked.* 20s$'; } # its earlier keys are revoked already

# invite_cloud1 FLAG...: gives the running host another invitation.
invite_cloud1() { on server2 muster invite create -service web "$@" | podman exec -i cloud1 sh -c 'cat >/etc/muster-invitation'; }

# shut_down_cloud1 SECONDS: fails unless the host powers off in that time. That ends a container, as if by SIGINT.
shut_down_cloud1() {
  on cloud1 systemctl --no-block poweroff || true # the shutdown may end the command
  await_match "$1" 'the host is off' 'exited 130' podman inspect -f '{{.State.Status}} {{.State.ExitCode}}' cloud1
}

cloud1_status() { on server1 muster members | awk '$1 == "cloud1" {print $3}'; }

step 'cloud-init waits for the servers'
package=$(echo "$packages"/*.deb)
data=$(<"$tmp/unpacked/usr/share/doc/muster/examples/cloud-init/user-data.yml")
data=${data/@INVITATION@/$(on server2 muster invite create -ttl 720h -service web -revoke-after 30m)}
data=${data/@PACKAGE_URL@/http://${address[web1]}:8080/${package##*/}}
data=${data/@PACKAGE_SHA256@/$(sha256sum "$package" | cut -d' ' -f1)}

mkdir "$tmp/seed"
echo "$data" >"$tmp/seed/user-data"
echo 'instance-id: cloud1' >"$tmp/seed/meta-data"
printf '#cloud-config\nlocale: false\n' >"$tmp/seed/vendor-data" # the image has no locales
echo 'config: disabled' >"$tmp/seed/network-config"

for host in server1 server2 server3; do on $host systemctl stop muster; done
address+=([cloud1]=10.77.0.31)
create_cloud1
await_match 180 'enroll keeps trying' '*Trying again*' enrolment_log
is 'root 600' on cloud1 stat -c '%U %a' /etc/muster-invitation
is 'muster 750' on cloud1 stat -c '%G %a' /etc/muster.d
on cloud1 ps -eww -o args >>"$evidence/cloud1"

for host in server1 server2 server3; do on $host systemctl start --no-block muster; done
cloud1_serves
on cloud1 cloud-init schema --system

step 'at a shutdown, the instance leaves DNS, its service stops with working lookups, and the host leaves'
shut_down_cloud1 60
is left cloud1_status
podman start cloud1 >/dev/null
cloud1_serves
is "${address[web1]} resolver=active" on cloud1 sort -u /var/log/web-stop
on cloud1 journalctl | has_no 'ordering cycle' || fail 'the units have an ordering cycle'

step 'a restart of the agent or of the units changes nothing'
on cloud1 systemctl restart muster muster-drain muster-leave
on cloud1 journalctl -u muster-drain | has_no 'is out of DNS' || fail 'a restart has drained the host'
is alive cloud1_status

step 'the host shuts down without its agent'
on cloud1 systemctl stop muster
shut_down_cloud1 30
podman start cloud1 >/dev/null
cloud1_serves

step 'the host shuts down while it is cut off'
on cloud1 ip link set eth0 down
shut_down_cloud1 75
podman start cloud1 >/dev/null
cloud1_serves

step 'a new host waits for the name of a dead one, after cloud-init has rebooted it'
destroy cloud1
is failed cloud1_status
cat >>"$tmp/seed/vendor-data" <<'YAML'
package_upgrade: true
package_reboot_if_required: true
bootcmd:
  - rm -f /etc/apt/sources.list # the host has no route out
  - cloud-init-per once reboot touch /var/run/reboot-required
YAML
create_cloud1

# A reboot ends a container, as if by SIGHUP.
await_match 180 'cloud-init reboots' 'exited 129' podman inspect -f '{{.State.Status}} {{.State.ExitCode}}' cloud1
podman start cloud1 >/dev/null
await_match 180 'enroll waits for the name' '*Trying again*keeps its name*' enrolment_log
on server2 muster host revoke cloud1 </dev/null # as the leader does after 30 minutes
cloud1_serves

step 'a boot with an expired invitation harms nothing'
certificate=$(on cloud1 cat /var/lib/muster/tls/agent.pem)
invite_cloud1 -ttl 1s
shut_down_cloud1 60
podman start cloud1 >/dev/null
cloud1_serves
[ "$certificate" = "$(on cloud1 cat /var/lib/muster/tls/agent.pem)" ] || fail 'the host has enrolled again'

step 'the host is stopped until it is revoked, and returns while no server answers'
invite_cloud1 -node cloud1 -revoke-after 20s
on cloud1 muster enroll -invitation-file /etc/muster-invitation
invite_cloud1 -revoke-after 30m
shut_down_cloud1 60
await 180 'the leader revokes the host' cloud1_is_revoked

for host in server1 server2 server3; do on $host systemctl stop muster; done
podman start cloud1 >/dev/null
await 120 'the boot does not wait for the servers' on cloud1 systemctl -q is-active multi-user.target
await 180 'the host does not know of its revocation yet' on cloud1 systemctl -q is-active muster-enroll
for host in server1 server2 server3; do on $host systemctl start --no-block muster; done
await_match 240 'the host returns' '*revoked for its absence, and has enrolled again*' enrolment_log
cloud1_serves
