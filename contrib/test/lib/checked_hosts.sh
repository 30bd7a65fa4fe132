# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Clients whose checks come from the manual. Source it in a mount namespace.

. "$repo/contrib/test/lib/hosts.sh"
. "$repo/contrib/test/lib/users.sh"
. "$repo/contrib/test/systemd/manual.sh"
unset "${!PG@}" "${!MYSQL_@}"

script_recipes=$repo/contrib/test/checks/testdata/script-recipes.md

# --- A host like that of a package: the agent has a user of its own, and the databases have their usual sockets

cd "$tmp" || exit
mount -t tmpfs tmpfs /run
install "$MUSTER" "$tmp/muster"
add_user muster 64123

# spawn_as USER NAME COMMAND...: like spawn.
spawn_as() { spawn "$2" setpriv --reuid "$1" --regid "$(id -g "$1")" --clear-groups --reset-env "${@:3}"; }

# add_client HOST: starts a client, with the standard input as its file of services.
add_client() {
  local services
  services=$(cat)
  enroll "$1" "$clients" >/dev/null
  echo "$services" >"$tmp/$1.d/services.json"

  chown -R muster "$tmp/$1" "$tmp/$1.d"
  start_client "$1"
}

start_client() {
  spawn_as muster "$1" "$tmp/muster" agent -config-dir "$tmp/$1.d"
  # shellcheck disable=SC2034 # for the caller
  pid[$1]=$!
  ready "$1"
}

# change_services HOST: replaces a client's services with the standard input.
change_services() {
  cat >"$tmp/$1.d/services.json"
  at "$1" reload >/dev/null
}

# filled fills in the placeholders of the manual for the client a.
filled() { sed "s/ADDRESS/${ip[a]}/; s/CHECK_SECRET/secret/"; }

# save_password FILE: runs the block of a recipe that writes a check's password. This script is root already.
save_password() { block_with "$script_recipes" sh "$1" | filled | sed 's/sudo //' | sh -e; }

# recipe HEADING LANGUAGE: prints the first block of code in that language below a heading of the manual.
recipe() {
  awk -v heading="$1" -v fence='```'"$2" '
    $0 ~ "^#+ " heading "$" { below = 1 }
    inside && /^```/ { exit }
    inside { print }
    below && $0 == fence { inside = 1 }' "$repo/contrib/docs/use/services.md" "$script_recipes" | filled | grep .
}
