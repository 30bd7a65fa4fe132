# shellcheck shell=bash disable=SC2034 # read by the scripts that source this
# Registers 60 instances of the service web with the server of client.sh, for proxies that ask the client agent.
# shellcheck source=client.sh disable=SC1091,SC2154
. ./client.sh

cat >"$dir/backends.py" <<'PY'
"""Answers HTTP requests to NET.FROM up to NET.TO, port 8080, with the address asked."""
import asyncio, sys

async def answer(reader, writer):
    try:
        while (await reader.readuntil(b"\r\n\r\n")):
            body = writer.get_extra_info("sockname")[0].encode() + b"\n"
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
            await writer.drain()
    except (asyncio.IncompleteReadError, ConnectionError):
        pass
    writer.close()

async def main(net, first, last):
    for i in range(int(first), int(last) + 1):
        await asyncio.start_server(answer, f"{net}.{i}", 8080)
    await asyncio.Event().wait()

asyncio.run(main(*sys.argv[1:]))
PY
serve() { /usr/bin/python3 "$dir/backends.py" "$net" "$1" "$2" >>"$dir/backends.log" 2>&1 & last=$!; also $last; }
serve 101 159
serve 160 160

for i in $(seq 101 160); do
  curl -sf -X PUT "http://$net.1:8500/v1/agent/service/register" --data '{"ID": "web'"$i"'", "Name": "web", "Address": "'"$net.$i"'", "Port": 8080,
    "Check": {"TCP": "'"$net.$i"':8080", "Interval": "500ms"}}' || fail 'an instance cannot be registered'
done

# Each may draw a backend for each request anew: 1,200 requests miss one of 60 once in ten million times.
# follows URL: the backends behind a proxy are those in the catalog: all, all but one that dies, all again.
distinct() { timeout 20 curl -sf "$1/[1-1200]" | sort -u | wc -l; }
reaches() { [ "$(distinct "$1")" = "$2" ]; }
follows() {
  until_ok 'all 60 instances are used' 60 reaches "$1" 60
  kill "$last"
  until_ok 'the dead instance is left out' 60 reaches "$1" 59
  serve 160 160
  until_ok 'the instance is back' 60 reaches "$1" 60
}
stop_client() {
  kill "$client"
  wait "$client" || true
}
# keeps URL: all instances are used, and go on being so.
keeps() {
  local _
  until_ok "all 60 instances are used after the client agent's restart" 30 reaches "$1" 60
  for _ in {1..8}; do
    reaches "$1" 60 || fail "only $(distinct "$1") instances are used after the client agent's restart"
    sleep 0.5
  done
}
