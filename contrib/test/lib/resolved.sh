# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Runs systemd-resolved without systemd, in the script's own network and mount namespaces.
# shellcheck source=contrib/test/lib/users.sh
. "$repo/contrib/test/lib/users.sh"

resolved_binary=/lib/systemd/systemd-resolved
[ -e $resolved_binary ] || resolved_binary=$tmp/resolved$resolved_binary

# unpack_resolved provides $resolved_binary. The package is not installed, because it would take over /etc/resolv.conf.
unpack_resolved() {
  [ ! -e "$resolved_binary" ] || return 0
  dpkg -s libsystemd-shared >/dev/null 2>&1 || require /nonexistent:libsystemd-shared
  download_resolved || { apt-get update -qq && download_resolved; } || return 1
  dpkg -x "$tmp"/systemd-resolved_*.deb "$tmp/resolved"
}
download_resolved() { (cd "$tmp" && apt-get download -qq -o APT::Sandbox::User=root systemd-resolved >&2); }

# prepare_resolved creates what systemd-resolved needs: a link with an address (192.0.2.1), a user, and an empty /run.
prepare_resolved() {
  ip link add up0 type veth peer name up1
  ip addr add 192.0.2.1/24 dev up0
  ip link set up0 up
  ip link set up1 up
  add_user systemd-resolve 990
  mount -t tmpfs none /run
  mkdir -p /run/systemd/resolve /run/systemd/resolved.conf.d
  chown systemd-resolve: /run/systemd/resolve
}
