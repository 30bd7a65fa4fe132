# shellcheck shell=bash disable=SC2154 # uses site.sh
# cloud-init enrolls a host that boots before the servers are up. The host then reboots, and is created again.

create_cloud1() {
  power_on cloud1 automation --ip "${address[cloud1]}" --mac-address 02:00:00:00:00:31 \
    -v "$tmp/seed:/var/lib/cloud/seed/nocloud:ro"
}

# cloud1_serves waits for cloud-init, and starts the service.
cloud1_serves() {
  await_match 180 'cloud-init ends' '*status: done*DataSourceNoCloud*' on cloud1 cloud-init status --long
  on cloud1 test ! -e /root/muster-invitation || fail 'the invitation is still there'
  is active on cloud1 systemctl is-active muster-leave

  on cloud1 systemd-run -q python3 -m http.server 8080 -d /packages/new
  is "${address[web1]} ${address[cloud1]}" lookup server1 web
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
await_match 180 'enroll keeps trying' '*Trying again*' on cloud1 cat /var/log/cloud-init-output.log
is 'root 600' on cloud1 stat -c '%U %a' /root/muster-invitation
on cloud1 ps -eww -o args >>"$evidence/cloud1"

for host in server1 server2 server3; do on $host systemctl start --no-block muster; done
cloud1_serves
on cloud1 cloud-init schema --system

step 'the host leaves when it shuts down, and not when its agent restarts'
on cloud1 systemctl restart muster muster-leave
! on cloud1 journalctl -u muster-leave | has 'out of DNS' || fail 'a restart has drained the host'
is alive cloud1_status

podman stop -t 60 cloud1 >/dev/null
is left cloud1_status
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
await_match 180 'enroll waits for the name' '*Trying again*keeps its name*' on cloud1 cat /var/log/cloud-init-output.log
on server2 muster host revoke cloud1 </dev/null # as the leader does after 30 minutes
cloud1_serves
