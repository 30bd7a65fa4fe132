# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Adds users that exist only in the script's own mount namespace. Call "isolate --mount" first.

# own_etc replaces /etc with a copy, once. That hides earlier mounts below /etc.
#
# A mount on /etc/passwd alone does not last. Another stage may install a package that adds a user. That replaces the
# file, and the kernel then ends the mounts on it in every namespace.
own_etc() {
  local copy=$tmp/own-etc
  [ ! -e "$copy" ] || return 0

  mkdir "$copy"
  mount -t tmpfs tmpfs "$copy"
  locked /usr/sbin cp -a /etc/. "$copy" # the lock of require, so no installation is half done
  mount --move "$copy" /etc
}

# add_user NAME ID: adds a user and its group, unless the machine has that user.
add_user() {
  if id "$1" >/dev/null 2>&1; then return; fi

  own_etc
  echo "$1:x:$2:$2::/:/usr/sbin/nologin" >>/etc/passwd
  echo "$1:x:$2:" >>/etc/group
}
