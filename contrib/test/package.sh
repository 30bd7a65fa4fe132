#!/usr/bin/env bash
# Builds the packages, also as a newcomer does. Then it installs the deb, runs the agent on port 53 as its own user, and
# removes the package.
# Usage: contrib/test/package.sh [MUSTER-BINARY]. Needs root, and a machine without a muster package.
. "$(dirname "$0")/lib.sh"
export LC_ALL=C
require systemd-analyze:systemd man:man-db rpm:rpm setpriv:util-linux dig:bind9-dnsutils ip:iproute2 ps:procps
setup "$@"
. "$repo/contrib/test/lib/packages.sh"
build_packages

# The newcomer's tree has a space and brackets in its path, and no .git. Its Go has no licence in GOROOT, like Debian's.
tree="$tmp/new comer/muster [1]"
goroot="$tmp/new comer/go"

# newcomer_builds ARGUMENT...: runs build.sh without privileges. A user namespace lets that user share Go's caches.
# shellcheck disable=SC2120 # await_match passes arguments
newcomer_builds() {
  GOROOT=$goroot env -C "$tree" unshare --map-user=1000 --map-group=1000 contrib/package/build.sh "$@"
}
newcomer_programs() { dpkg-deb -c "$tree"/out/muster_*.deb | sed -n 's#.* \./usr/bin/\(.\)#\1#p'; }
newcomer_file() { dpkg-deb --fsys-tarfile "$tree"/out/muster_*.deb | tar -xO ".$1"; }

build_as_newcomer() {
  local real_goroot
  real_goroot=$(go env GOROOT)
  mkdir -p "$tree" "$goroot"
  git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -T - -c | tar -C "$tree" -x
  find "$real_goroot/" -mindepth 1 -maxdepth 1 ! -name LICENSE -exec ln -s -t "$goroot" {} +

  step 'a newcomer adds a muster-discover'
  cp "$MUSTER" "$tree/stand-in"
  MUSTER_DISCOVER=stand-in newcomer_builds
  is 'muster muster-discover' newcomer_programs

  step 'a second build leaves it out, and says so'
  (umask 077 && newcomer_builds) | tee "$tmp/built"
  has 'leaving out muster-discover.*-discover adds it' "$tmp/built" || fail 'build.sh does not say what it leaves out'
  is muster newcomer_programs
  rpm -qlp "$tree"/out/muster-*.rpm | has_no muster-discover || fail 'the rpm has the muster-discover of the first build'

  step 'everybody can read the manual, despite the umask'
  dpkg-deb -c "$tree"/out/muster_*.deb | has_no '^[-d]......-.* \./usr/' || fail 'the package has files that only root can read'

  step "the package has Go's licence"
  newcomer_file /usr/share/doc/muster/dependencies.txt | sed '1,/^==== go [0-9].*, LICENSE$/d' | sed 1d >"$tmp/licence"
  diff "$tmp/licence" contrib/package/go/LICENSE || fail "dependencies.txt lacks Go's licence"
  if [ -e "$real_goroot/LICENSE" ]; then
    diff "$real_goroot/LICENSE" "$tmp/licence" || fail 'Go has a new licence; copy it to contrib/package/go'
  fi

  await_match 0 'a wrong flag is refused' '*usage: build.sh*' newcomer_builds -discovery out
}

[ -n "$isolated" ] || build_as_newcomer
isolate --net --mount || true # without a namespace, port 53 of this host must be free

! dpkg -s muster >/dev/null 2>&1 || fail 'a muster package is installed here, and this test would remove it'
had_user=$(getent passwd muster || true)
uninstall() {
  stop_all
  rm -f /etc/muster.d/site.json
  dpkg --purge muster >/dev/null 2>&1
  [ -n "$had_user" ] || userdel muster 2>/dev/null
}
at_exit uninstall

step 'the manual page'
warnings=$(gunzip -c "$packages/muster.1.gz" | MANWIDTH=100 man --warnings -l - 2>&1 >/dev/null)
[ -z "$warnings" ] || fail "man: $warnings"

step 'the rpm'
rpm -qlp "$packages"/*.rpm >"$tmp/rpm.files"
for f in /usr/bin/muster /usr/lib/systemd/system/muster.service /etc/muster.d/muster.json /usr/share/zsh/site-functions/_muster; do
  has -x "$f" "$tmp/rpm.files" || fail "$f is not in the rpm"
done

step 'install'
dpkg -i "$packages"/*.deb
[ "$(stat -c %U:%G:%a /etc/muster.d/muster.json)" = root:muster:640 ] || fail 'permissions of muster.json'
[ "$(stat -c %U:%G:%a /var/lib/muster)" = muster:muster:700 ] || fail 'permissions of /var/lib/muster'
for f in bind/consul.conf dnsmasq/consul.conf unbound/consul.conf systemd-resolved/consul.conf services/api.json prometheus/alerts.yml grafana/muster.json \
  ansible/muster.yml ansible/tasks/enroll.yml cloud-init/user-data.yml; do
  [ -e "/usr/share/doc/muster/examples/$f" ] || fail "no example $f"
done
# Links in the manual must point into the package.
while IFS=: read -r page link; do
  link=${link#']('}
  [[ $link != http*:* ]] || continue
  [ -e "$(dirname "$page")/$link" ] || fail "$page links to $link, which the package does not have"
done < <(grep -ro --include='*.md' ']([^)# ]*' /usr/share/doc/muster | sort -u)
[ -e "$(grep -o '/usr/share/doc/[^;]*' /etc/muster.d/muster.json)" ] || fail 'muster.json names a missing page'
muster validate /usr/share/muster/service.json /etc/muster.d >/dev/null || fail 'the shipped configuration is invalid'

[ ! -w /proc/sys/net/ipv4/ping_group_range ] || [ "$(cut -f2 /proc/sys/net/ipv4/ping_group_range)" = 2147483647 ] || fail 'ping is not allowed'

step 'units'
warnings=$(systemd-analyze verify muster.service muster-retry.service muster-dns.socket muster-containers.service \
  muster-enroll.service muster-return.service muster-drain.service muster-leave.service 2>&1) || fail "systemd-analyze: $warnings"
[ -z "$warnings" ] || fail "systemd-analyze: $warnings"
systemd-analyze security --offline=true --threshold=20 muster.service >"$tmp/security" || fail "$(tail -n 1 "$tmp/security")"
tail -n 1 "$tmp/security"

step 'start on port 53, with the capabilities of the unit'
cat >/etc/muster.d/site.json <<'JSON'
{"server": true, "bootstrap_expect": 1, "bind_addr": "127.0.0.1", "ports": {"dns": 53}, "service": {"name": "web", "address": "192.0.2.80"}}
JSON
command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/muster.service)
# shellcheck disable=SC2086 # the command is several words
spawn agent setpriv --reuid muster --regid muster --init-groups --inh-caps -all,+net_bind_service --ambient-caps -all,+net_bind_service \
  --bounding-set -all,+net_bind_service --no-new-privs $command
agent=$!
for transport in +notcp +tcp; do is 192.0.2.80 dig @127.0.0.1 $transport +short +tries=1 +time=1 web.service.consul; done
[ "$(ps -o user= -p "$agent" | tr -d ' ')" = muster ] || fail 'the agent does not run as user muster'
kill "$agent"
wait "$agent" || fail "exit code $? after SIGTERM"

step 'remove, then purge'
resolved=/etc/systemd/resolved.conf.d/muster.conf
mkdir -p "$tmp/root/etc" "${resolved%/*}"
muster resolver apply --root "$tmp/root" --with resolved >/dev/null
cp "$tmp/root$resolved" "$resolved"
dpkg --remove muster
[ ! -e "$resolved" ] || fail 'the resolver still forwards to muster'
[[ ! -e /usr/bin/muster && -e /etc/muster.d/muster.json && -e /var/lib/muster/node-id ]] || fail 'remove must delete the binary and keep configuration and state'
rm /etc/muster.d/site.json
mkdir -p /var/lib/muster-switch/consul-data # what a host keeps after "muster consul switch"
echo '{"adopt_consul":"/var/lib/muster-switch/consul-data","ports":{"dns":8600,"http":8500}}' >/etc/muster.d/zz-switch.json
dpkg --purge muster
[[ ! -e /etc/muster.d && ! -e /var/lib/muster && ! -e /var/lib/muster-switch ]] || fail 'purge left files behind'

step 'a purge spares the backups, and follows no link'
dpkg -i "$packages"/*.deb
mkdir -p /var/lib/muster/{snapshots,raft/snapshots} "$tmp/elsewhere/raft"
touch /var/lib/muster/snapshots/muster-1.snap /var/lib/muster/snapshots.old
ln -s "$tmp/elsewhere" /var/lib/muster/link
dpkg --purge muster >"$tmp/purge.log"
has 'backups in /var/lib/muster/snapshots stay.*secrets' "$tmp/purge.log" || fail 'the purge does not say that the backups stay'
check_output 'what the purge leaves' $'snapshots\nsnapshots/muster-1.snap' find /var/lib/muster -mindepth 1 -printf '%P\n'

dpkg -i "$packages"/*.deb
mv /var/lib/muster/snapshots "$tmp/elsewhere"
rm -r /var/lib/muster
ln -s "$tmp/elsewhere" /var/lib/muster
dpkg --purge muster
[[ ! -L /var/lib/muster && -d $tmp/elsewhere/raft ]] || fail 'the purge must remove a link, and nothing behind it'
echo 'packages passed'
