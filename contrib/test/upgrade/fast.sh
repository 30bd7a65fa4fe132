# shellcheck shell=bash disable=SC2154 # uses lib.sh and hosts.sh
# The service fast has three instances at c1, with the default check. fast1 and fast2 are flaky, and fast3 is sound.
# The tag "first" selects fast1 and fast3, and the tag "second" selects fast2 and fast3.

# web_server ADDRESS PORT FILE is a Python program. While the file exists, it fails every other request.
# Unlike "-m http.server", it looks up no host name.
web_server='
import http.server, itertools, os, socketserver, sys
statuses = itertools.cycle([503, 200])

class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(next(statuses) if os.path.exists(sys.argv[3]) else 200)
        self.end_headers()

socketserver.TCPServer.allow_reuse_address = True # an earlier scenario leaves connections in TIME_WAIT
socketserver.TCPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()'

# start_fast_service sets backends to the pids of the instances. It does not wait until two of them count as flaky.
start_fast_service() {
  backends=()
  start_fast_instance 1 '"first"'
  start_fast_instance 2 '"second"'
  start_fast_instance 3 '"first", "second"'
  is 3 count_addresses s1 fast.service

  touch "$work"/fast{1,2}.flaky
}

# start_fast_instance N TAGS
start_fast_instance() {
  local instance="\"Name\": \"fast\", \"ID\": \"fast$1\", \"Address\": \"192.0.2.$1\", \"Tags\": [$2]"
  local check="{\"HTTP\": \"http://${ip[c1]}:808$1/\", \"Timeout\": \"5m\"}"

  spawn "backend$1" python3 -c "$web_server" "${ip[c1]}" "808$1" "$work/fast$1.flaky"
  backends+=($!)
  write_json c1 /v1/agent/service/register "{$instance, \"Check\": $check}"
}

hang_fast1() { kill -STOP "${backends[0]}"; }

# heal_fast_service ends all faults, and waits until the servers know that.
heal_fast_service() {
  rm "$work"/fast{1,2}.flaky
  kill -CONT "${backends[0]}"

  is 3 count_addresses s1 fast.service
  is 2 count_addresses s1 first.fast.service
  is 2 count_addresses s1 second.fast.service
}

stop_fast_service() {
  local n
  for n in 1 2 3; do write_json c1 "/v1/agent/service/deregister/fast$n" ''; done
  stop "${backends[@]}"
}

# explained FILTER PREFIX... prints a part of what the command why says about each instance. PREFIX is a command that runs muster.
explained() { "${@:2}" why -format json fast | jq -r ".Names[].Considered[] | $1"; }

# These take a PREFIX too. They print the cause of each slow or flaky instance, the instances in the answer, and those
# that wait after a drain.
causes() { explained '.ID + "=" + (.Checks[].LateCause // empty)' "$@"; }
answered() { explained 'select(.In).ID' "$@"; }
waiting() { explained 'select(any(.Checks[]; .DrainOver)).ID' "$@"; }

# late_checks PREFIX... prints the slow or flaky checks of an agent.
late_checks() { json '.[] | select(.Late).CheckID' "$@" checks; }

# maintenance_of HOST ID FILTER prints a part of an instance's maintenance check at its agent.
maintenance_of() { read_json "$1" /v1/agent/checks/standing ".[] | select(.CheckID == \"_service_maintenance:$2\") | $3"; }

end_maintenance() { write_json "$1" "/v1/agent/service/maintenance/$2?enable=false" ''; }

# drain_and_return at|at_old HOST ID: a command drains an instance, and the drain then ends.
drain_and_return() {
  "$1" "$2" drain -service "$3" -wait 1ms
  is critical maintenance_of "$2" "$3" .Status
  end_maintenance "$2" "$3"
}

# notices_early_end at|at_old ends a drain of fast1 while the command waits, and succeeds if the command then fails.
# fast1 must hang, so that it waits for its probe afterwards. On a busy machine, the end may come too late.
notices_early_end() {
  "$1" c1 drain -service fast1 -wait 1s | end_drain_at_first_line
  [ "${PIPESTATUS[*]}" = '1 0' ]
}

# The command prints its first line when the drain has begun.
end_drain_at_first_line() { read -r && end_maintenance c1 fast1 && cat; }
