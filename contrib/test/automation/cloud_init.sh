# shellcheck shell=bash disable=SC2154 # uses site.sh
# cloud-init enrolls a host that boots before the servers are up.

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
power_on cloud1 automation --ip "${address[cloud1]}" -v "$tmp/seed:/var/lib/cloud/seed/nocloud:ro"
await_match 90 'enroll keeps trying' '*Trying again*' on cloud1 cat /var/log/cloud-init-output.log
on cloud1 ps -eww -o args >>"$evidence/cloud1"

for host in server1 server2 server3; do on $host systemctl start --no-block muster; done
await_match 90 'cloud-init ends' '*status: done*DataSourceNoCloud*' on cloud1 cloud-init status --long
on cloud1 cloud-init schema --system
on cloud1 test ! -e /run/muster-invitation || fail 'the invitation is still there'
on cloud1 systemd-run -q python3 -m http.server 8080 -d /packages/new
is "${address[web1]} ${address[cloud1]}" lookup server1 web
