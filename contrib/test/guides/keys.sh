# shellcheck shell=bash disable=SC2154 # a part of run.sh
# All that needs more than a host's own token: keys, locks, watches, events and exec. Each must work as printed, and must
# say what is missing if the token is left out. At the end, web1 has its former configuration.

# give_token FILE: copies a token from server1 to web1.
give_token() { call cat "/root/$1" | on web1 install -m 600 /dev/stdin "/root/$1"; }

# fill TEXT NAME TOKEN-FILE: writes a json block with its secret into one of the agent's files on web1.
fill() { block web1 json "$1" | sed "s/SECRET/$(call cat "/root/$3")/" | on web1 tee "/etc/muster.d/$2.json" >/dev/null; }

# fill_without_token TEXT NAME is what a reader does who overlooks the token.
fill_without_token() { block web1 json "$1" | sed 's/"token": "SECRET",//' | on web1 tee "/etc/muster.d/$2.json" >/dev/null; }

reload_quietly() {
  on web1 muster reload >"$tmp/reloaded" 2>&1
  has_no Warning "$tmp/reloaded" || fail 'the reload warns'
}

agent_log() { on web1 journalctl --no-pager -u muster; }

open_page use/keys-and-locks.md
await_match 30 'a refusal leads to this page' '*keys-and-locks.md*' on web1 muster kv put app/color blue

save server1 hcl key_prefix /root/app.hcl
run server1 'token create' >/dev/null
give_token app.token

# shellcheck disable=SC2034 # for the function shell
token_line=$(block web1 sh MUSTER_HTTP_TOKEN_FILE)
enter web1 'put app/color blue'
is blue run server1 'color?raw'
is 'my turn' enter web1 "lock app/migrate 'echo"
is elected shell web1 "muster lock app/leader 'echo elected'"
is web1 shell web1 'muster watch -type service -service web | jq -r ".[].Node.Node"'
enter web1 'muster event'
is v1.4.3 enter server1 '-type event'
unset token_line

await_match 30 'watch says what ACLs hide' '*event "deploy" { policy = "read" }*' on web1 muster watch -type event -name deploy

step 'the agent watches a key and an event'
on web1 tee /root/handler.py >/dev/null <<'PYTHON'
import base64, http.server, json

class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        data = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        values = [event["Payload"] for event in data] if self.path == "/deploy" else [data["Value"]]
        with open("/root/handled", "a") as out:
            for value in values:
                print(self.path, base64.b64decode(value).decode(), sep="=", file=out)
        self.send_response(200)
        self.end_headers()

http.server.HTTPServer(("127.0.0.1", 9000), Handler).serve_forever()
PYTHON
on web1 systemd-run -q -u handler python3 /root/handler.py
await 30 'the handler listens' on web1 curl -s 127.0.0.1:9000

run web1 watches.json
fill_without_token watches watches
await_match 30 'reload names the rule' '*watch of event "deploy"*event "deploy" { policy = "read" }*' on web1 muster reload
await_match 30 'doctor names the rule' '*watch of key "app/color"*key "app/color" { policy = "read" }*' on web1 muster doctor
await_match 30 'the log names the watch' '*watch can see nothing*of=deploy*' agent_log

fill watches watches app.token
reload_quietly
is /color=blue on web1 cat /root/handled
call muster event -name deploy v2
is '/color=blue /deploy=v2' on web1 cat /root/handled

open_page use/history.md
await_match 30 'the history names the token' '*app/color*by token app *' call muster history -key app/

open_page reference/definitions.md
# The unit's sandbox lets a handler write to /var/log.
on web1 install -m 644 -o muster /dev/null /var/log/instances
instances() { on web1 tail -n 1 /var/log/instances; }

# The reader has not written the handler yet.
fill log-instances watches app.token
reload_quietly
await_match 30 'doctor names the handler' '*log-instances of the watch of service "web" has failed*' on web1 muster doctor

on web1 install /dev/stdin /usr/local/bin/log-instances <<'SCRIPT'
#!/bin/sh
jq -c 'map(select(all(.Checks[]; .Status == "passing")).Node.Node)' >>/var/log/instances
SCRIPT
reload_quietly
is '[]' instances # the instance has been down since start.md
is null json .watches on web1 muster info

on web1 systemd-run -q -u site python3 -m http.server 8080 -d /root/site
is '["web1"]' instances
on web1 systemctl stop site handler
is '[]' instances
on web1 rm /etc/muster.d/watches.json
reload_quietly

open_page use/primaries.md
run web1 /etc/muster.d/db.json
fill_without_token '"lock"' db
await_match 30 'reload names the rules' '*key "service/db/leader/.lock" { policy = "read" } session "web1"*' on web1 muster reload

save server1 hcl service/db/leader /root/db.hcl
run server1 'policy create -name db' >/dev/null
give_token db.token
fill '"lock"' db db.token
reload_quietly
is "$(address_of web1)" lookup db
is NXDOMAIN response lookup primary.db

printf '#!/bin/sh\nuntil [ -e resigned ]; do sleep 0.1; done\n' | on web1 install /dev/stdin /root/serve
spawn lock run web1 ./serve
lock=$!
is "$(address_of web1)" lookup primary.db
on web1 touch /root/resigned
wait $lock || fail 'muster lock'
is NXDOMAIN response lookup primary.db
on web1 rm /etc/muster.d/db.json

open_page run/access.md
expect_exec_to_skip_web1() {
  await_match 30 'reload names the rule' '*key_prefix "_rexec/" { policy = "write" }*' on web1 muster reload
  await_match 30 'doctor names the rule' '*muster exec skips this host*' on web1 muster doctor
  await_match 30 'exec names the host' '*did not answer: web1.*' run server1 'muster exec'
}
grant_exec() {
  run server1 append-policy-name
  await_match 30 'web1 runs the command' '*web1: *load average*1 / 1 node(s)*' run server1 'muster exec'
  reload_quietly
}

save web1 json remote_exec_allow /etc/muster.d/exec.json
expect_exec_to_skip_web1
run server1 'policy create -name exec' >/dev/null
grant_exec
await_match 30 'exec names the other hosts' '*did not answer: server1, server2, server3.*' call muster exec uptime

step 'a host that has enrolled again needs the rule again'
call muster invite create -node web1 | grep ^muster1_ | on web1 muster enroll
await_match 30 'the log says so' '*remote execution is allowed, but*' agent_log
expect_exec_to_skip_web1
grant_exec
on web1 rm /etc/muster.d/exec.json
reload_quietly
