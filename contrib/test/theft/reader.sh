# shellcheck shell=bash disable=SC2154 # uses lib.sh and lib/hosts.sh
# Runs the sh blocks of the manual on hosts that are processes. A reader works in the directory $tmp/HOST.home.

. "$repo/contrib/test/systemd/manual.sh"

# open_section PAGE HEADING: the reader turns to a section.
open_section() {
  step "$1: $2"
  awk -v heading="$2" '/^#+ / { inside = substr($0, index($0, " ") + 1) == heading } inside' "$repo/contrib/docs/$1" >"$tmp/section.md"
}

# follow HOST TEXT [SED-SCRIPT]: runs the block of the open section that contains TEXT. The script fills in other names.
follow() {
  local commands
  commands=$(block_with "$tmp/section.md" sh "$2" | sed "${3:-}") || exit
  enter "$1" "$commands"
}

# follow_line HOST TEXT [SED-SCRIPT]: like follow, but runs only the line that contains TEXT.
follow_line() { follow "$1" "$2" "/$2/!d; ${3:-}"; }

# enter HOST COMMANDS: runs commands as a reader on that host would, and stops at the first that fails.
enter() {
  local commands=${2//\/etc\/muster.d/$tmp/$1.d}
  commands=${commands//\/var\/lib\/muster/$tmp/$1}
  mkdir -p "$tmp/$1.home"

  # A shell of its own keeps "set -e" in force, even if the caller tests the result.
  env -C "$tmp/$1.home" host="$1" address="${ip[$1]}" agent_pid="${pid[$1]:-}" tmp="$tmp" \
    bash -euo pipefail -c "$(declare -f sudo systemctl muster); $commands"
}

# --- The programs that the blocks call. They get their variables from "enter".

sudo() { "$@"; }

systemctl() {
  [ "$*" = 'stop muster' ] || return 1
  kill "$agent_pid"
  timeout 60 tail --pid "$agent_pid" -s 0.1 -f /dev/null
}

# muster adds what the package's defaults provide. Without systemd, init and enroll do not start the agent.
muster() {
  local token=$tmp/$host.d/tokens/management.token
  [ -e "$token" ] || token=$tmp/$host.d/tokens/host.token
  local agent=(env "MUSTER_HTTP_ADDR=$address:8500" "MUSTER_HTTP_TOKEN_FILE=$token" "$MUSTER")

  case $1 in
    init | enroll) "$MUSTER" "$@" -config-dir "$tmp/$host.d" -data-dir "$tmp/$host" -bind "$address" -node "$host" ;;
    resolver) "${agent[@]}" "$@" -root "$tmp/$host.root" -with unbound -dns-addr "$address:8600" ;;
    *) "${agent[@]}" "$@" ;;
  esac
}
