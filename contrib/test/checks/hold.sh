# shellcheck shell=bash disable=SC2154 # a part of run.sh
# Checks with "hold". With its defaults gunicorn takes one connection at a time, and nginx takes many.

cp "$repo/contrib/test/checks/app.py" .
for port in 8001 8002; do spawn gunicorn gunicorn --bind "127.0.0.1:$port" app:app; done
run_nginx 'server { listen 8003; return 200 ok; }'
for port in 8001 8002 8003; do is ok curl -fsS "127.0.0.1:$port"; done

add_client a <<'END'
{
  "disable_listener_watch": true,
  "services": [
    {"name": "by-http", "check": {"http": "http://127.0.0.1:8001/", "interval": "5s", "hold": true}},
    {"name": "by-tcp", "check": {"tcp": "127.0.0.1:8002", "interval": "5s", "hold": true}},
    {"name": "nginx", "check": {"http": "http://127.0.0.1:8003/", "interval": "1h", "hold": true}}
  ]
}
END

step 'the agent lets go of gunicorn, and says so'
blocked() { grep 'a held connection blocks the target' a.log | grep -o 'service:[a-z-]*'; }
is 'service:by-http service:by-tcp' blocked

step 'gunicorn serves every request, also after further probes'
for _ in $(seq 24); do
  for port in 8001 8002; do
    curl -fsS -m 10 -o /dev/null "127.0.0.1:$port" || fail "gunicorn at port $port does not answer"
  done
  sleep 0.25
done
passes by-http
passes by-tcp

step 'the connection to nginx is still held, and shows its end'
passes nginx
stop "$nginx"
fails nginx 127.0.0.1:8003
