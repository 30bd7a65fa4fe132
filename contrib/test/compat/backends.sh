# shellcheck shell=bash disable=SC2034 # the scripts that source this read its variables
# Registers 60 instances of the service web with the server of client.sh, for proxies that query the client agent.
. "$(dirname "$0")/client.sh"
require /usr/bin/python3:python3

cat >"$tmp/backends.py" <<'PY'
"""Answers HTTP requests to NET.FROM up to NET.TO, port 8080, with the local address."""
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
serve() {
  spawn backends /usr/bin/python3 "$tmp/backends.py" "$net" "$1" "$2"
  last=$!
}
serve 101 159
serve 160 160

for i in $(seq 101 160); do
  curl -sf -X PUT "http://$net.1:8500/v1/agent/service/register" --data '{"ID": "web'"$i"'", "Name": "web", "Address": "'"$net.$i"'", "Port": 8080,
    "Check": {"TCP": "'"$net.$i"':8080", "Interval": "500ms"}}' || fail 'an instance cannot be registered'
done

# count_backends URL: prints how many backends a proxy uses. With random balancing, 1,200 requests miss one of 60 once in ten million runs.
count_backends() { timeout 60 curl -sf "$1/[1-1200]" | sort -u | wc -l; }
uses_backends() { [ "$(count_backends "$1")" = "$2" ]; }
# test_follows_catalog URL: the proxy must drop an instance that dies, and use it again when it is back.
test_follows_catalog() {
  await 60 'all 60 instances are used' uses_backends "$1" 60
  stop "$last"
  await 60 'the dead instance is dropped' uses_backends "$1" 59
  serve 160 160
  await 60 'the instance is back' uses_backends "$1" 60
}
# test_keeps_backends URL: after a restart of the agent, the proxy must use all instances for several seconds.
test_keeps_backends() {
  local _
  await 30 "all 60 instances are used after the client agent's restart" uses_backends "$1" 60
  for _ in {1..8}; do
    uses_backends "$1" 60 || fail "only $(count_backends "$1") instances are used after the client agent's restart"
    sleep 0.5
  done
}
