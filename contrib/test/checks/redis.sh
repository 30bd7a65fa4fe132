# shellcheck shell=bash disable=SC2154 # a part of run.sh
# A tcp check of Redis, and the guides' checks while Redis loads its data.

run_redis() {
  spawn redis redis-server --dir "$tmp" --save '' --repl-diskless-sync-delay 0 "$@"
  database=$!
}
tell() { redis-cli "$@" >/dev/null; }

step 'a primary'
run_redis
add_client a < <(recipe Redis json)
passes redis

hangs_and_recovers redis "$database"

step 'it starts, and still loads its data'
tell eval 'for i = 1, 50000 do redis.call("set", i, "some value") end' 0
tell save
stop "$database"
run_redis --key-load-delay 2000 --loading-process-events-interval-bytes 1024
fails redis -LOADING

step 'the files of the guides fail then too'
primaries=$(for page in databases primaries; do block_with "$repo/contrib/docs/use/$page.md" json '"port": 6379'; done |
  sed 's|"user": "muster", "password_file": "/etc/db.secret",\?||')
change_services a < <(jq -s '{services: [to_entries[] | .value.service + {name: "redis-\(.key)"}]}' <<<"$primaries")
loading() { api a /v1/agent/checks | jq -r '.[] | select(.Status == "critical" and (.Output | contains("LOADING"))).ServiceName'; }
is 'redis-0 redis-1' loading
is NXDOMAIN rcode "${ip[server]}" primary.redis-0.service.consul
change_services a < <(recipe Redis json)

step 'a replica that has never synchronised'
crash "$database"
run_redis --replicaof 127.0.0.1 6380
fails redis 'master_link_status:down'

step 'a replica'
run_redis --port 6380 --dbfilename primary.rdb
await_match 60 'it follows its primary' '*master_link_status:up*' redis-cli info replication
passes redis

step 'a replica that has lost its primary'
crash "$database"
await_match 60 'it still passes' 'passing: *master_link_status:down*' results

step 'it asks for a password'
tell config set requirepass other
fails redis -NOAUTH
REDISCLI_AUTH=other tell acl setuser muster on '>secret' +ping +info
passes redis
