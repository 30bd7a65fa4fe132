# shellcheck shell=bash disable=SC2154 # uses lib.sh
# What a reader does with a page. TEXT selects the blocks or commands that contain it.

open_page() {
  step "$1"
  page=$repo/contrib/docs/$1
}

address_of() { podman exec "$1" hostname -i; }

# shell HOST COMMANDS: runs commands as root. $token_line is what the reader has exported before.
shell() { podman exec -w /root "$1" bash -e -o pipefail -c "${token_line:-:}; $2"; }

# block HOST LANGUAGE TEXT: prints a block, with the host's address filled in. The passwords stay as they are.
block() { block_with "$page" "$2" "$3" | sed "s/ADDRESS/$(address_of "$1")/"; }

# run HOST TEXT: runs an sh block.
run() {
  local commands
  commands=$(block "$1" sh "$2") || exit
  shell "$1" "$commands"
}

# enter HOST TEXT: runs the commands of transcripts whose prompt names this host, or none.
enter() {
  local commands
  commands=$(sed -nE "s/^($1)?[$] //p" "$page" | grep -F -- "$2") || fail "$page has no command with $2"
  shell "$1" "$commands"
}

# save HOST LANGUAGE TEXT FILE
save() { block "$1" "$2" "$3" | on "$1" install -D -m 644 /dev/stdin "$4"; }

# define HOST TEXT NAME: saves a json block among the agent's files, and reloads it.
define() {
  save "$1" json "$2" "/etc/muster.d/$3.json"
  on "$1" muster reload
}

# --- The caller

call() { podman exec server1 "$@"; }
fetch() { call curl -sS -m 5 "$@"; }
status_of() { fetch -o /dev/null -w '%{http_code}' "$@"; }
lookup() { call dig +short "$1.service.consul" "${@:2}"; }

# stays_out SERVICE OUTPUT: a check on web1 has failed with this output, and the caller gets no address.
stays_out() {
  await_match 30 "$1 fails with '$2'" "*$2*" \
    json ".[] | select(.ServiceID == \"$1\" and .Status == \"critical\").Output" on web1 muster checks
  is NXDOMAIN response lookup "$1"
}
