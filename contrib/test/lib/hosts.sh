# shellcheck shell=bash disable=SC2034,SC2154 # uses lib.sh, and shares variables with the caller
# Hosts of a cluster from `muster init`, as processes on loopback addresses. The caller fills "ip".
# HOST has its configuration in $tmp/HOST.d, its data in $tmp/HOST, and its log in $tmp/HOST.log.

declare -A ip=() pid=()
settings='' # members of a JSON object, which set_up gives to every host

# --- Setting up and starting

# configure HOST NAME MEMBERS: writes the configuration file NAME.json, with these members of a JSON object.
configure() {
  mkdir -p "$tmp/$1.d"
  echo "{$3}" >"$tmp/$1.d/$2.json"
}
add_service() { configure "$1" "$2" "\"service\": {\"name\": \"$2\"}"; }

# set_up HOST COMMAND FLAG...: runs init or enroll for a host.
set_up() {
  configure "$1" local "\"client_addr\": \"${ip[$1]}\"${settings:+, $settings}"
  "$MUSTER" "$2" -config-dir "$tmp/$1.d" -data-dir "$tmp/$1" -bind "${ip[$1]}" -node "$1" "${@:3}"
}

# enroll HOST INVITATION FLAG...
enroll() { MUSTER_INVITATION=$2 set_up "$1" enroll "${@:3}"; }

# init HOST FLAG...: sets up the first server. It sets the invitations $servers and $clients, and the token $management.
init() {
  set_up "$1" init -format json "${@:2}" >"$tmp/init.json" 2>>"$tmp/init.log"
  servers=$(jq -er .ServerInvitation "$tmp/init.json")
  clients=$(jq -er .ClientInvitation "$tmp/init.json")
  management=$(<"$tmp/$1.d/tokens/management.token")
}
management=''

start() {
  spawn "$1" "$MUSTER" agent -config-dir "$tmp/$1.d"
  pid[$1]=$!
}
ready() { await 60 "$1 is ready" curl -fs "${ip[$1]}:8500/v1/health/ready"; }

# --- Asking

# as SECRET HOST COMMAND...: runs a command of muster at a host's agent. "at" uses the management token.
as() { MUSTER_HTTP_ADDR=${ip[$2]}:8500 MUSTER_HTTP_TOKEN=$1 "$MUSTER" "${@:3}"; }
at() { as "$management" "$@"; }

# with_token FILE HOST COMMAND...: like as, with a file below $tmp. as_host uses the host's own token.
with_token() { MUSTER_HTTP_ADDR=${ip[$2]}:8500 MUSTER_HTTP_TOKEN_FILE=$tmp/$1 "$MUSTER" "${@:3}"; }
as_host() { with_token "$1.d/tokens/host.token" "$@"; }

# api HOST PATH CURL-ARGUMENT...: sends a request with the management token.
api() { curl -fsS -H "X-Consul-Token: $management" "http://${ip[$1]}:8500$2" "${@:3}"; }

# query HOST NAME [TYPE]: prints a host's answer for NAME.consul.
query() { dig_at "${ip[$1]}" "$2.consul" "${@:3}"; }

# refused MESSAGE COMMAND...: the command must fail and print the message, at once or within $patience seconds.
refused() {
  retry "${patience:-0}" is_refused "$@" || fail "${*:2}: got '$got' and exit code $got_status, want a failure with '$1'"
  echo "ok: refused: $1"
}
is_refused() { prints_match "*$1*" "${@:2}" && [ "$got_status" != 0 ]; }

# --- Queries in the background

# start_queries COMMAND...: repeats a command that prints a line for each answer.
start_queries() {
  rm -f "$tmp/done"
  while [ ! -e "$tmp/done" ]; do "$@"; done >"$tmp/answers" &
  queries_pid=$!
}

# finish_queries LINE: fails the script if the command has printed any other line.
finish_queries() {
  touch "$tmp/done"
  wait "$queries_pid"
  [ "$(sort -u "$tmp/answers")" = "$1" ] || fail "queries failed: $(uniq -c "$tmp/answers")"
  echo "ok: $(wc -l <"$tmp/answers") queries, 0 failed"
}
