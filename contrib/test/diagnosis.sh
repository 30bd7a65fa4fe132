#!/usr/bin/env bash
# A firewall breaks the network in three ways. doctor names each cause once, and no longer after the repair.
# Usage: contrib/test/diagnosis.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
require jq:jq curl:curl ip:iproute2 nft:nftables
setup "$@"
if ! isolate --net; then
  skip 'a firewall needs a network namespace'
  exit
fi
. "$repo/contrib/test/lib/hosts.sh"

ip=([server]=127.0.1.1 [web1]=127.0.1.2 [web2]=127.0.1.3)

# drop MATCH: drops the packets that match, without a word.
drop() { nft -f - <<<"table inet bad { chain input { type filter hook input priority 0; $1 drop; }; }"; }

# findings prints the client's warnings and failures, without those that every small cluster on a test machine may have.
findings() {
  { at web1 doctor || true; } |
    awk '/^(warn|FAIL) / && !/^.... ((clock|cpu|ports|resolver|disk|files|descriptors):|quorum: 1 server)/ { print; n++ }
      /^Summary/ { print "findings: " n + 0 }'
}

repair() {
  nft delete table inet bad
  await_match 60 'the finding goes' 'findings: 0' findings
}

step 'a server and a client'
init server
start server
ready server
enroll web1 "$clients" >/dev/null
start web1
await_match 60 'UDP works' '*UDP works*' at web1 doctor
await_match 60 'all is well' 'findings: 0' findings

step 'UDP is blocked'
drop 'udp dport 8301'
await_match 60 'doctor names UDP' 'warn gossip: *over UDP for*findings: 1' findings
repair

step 'the server port is blocked'
drop 'tcp dport 8300'
await_match 60 'the server names the client' '*without a connection to any server*web1*' at server doctor
await_match 60 'doctor names the port' 'FAIL connections: *does not reach*8300*findings: 1' findings
repair

step 'large packets vanish'
stop "${pid[web1]}"
drop 'tcp sport 8300 meta length > 1200'
start web1
refused MTU enroll web2 "$clients"
await_match 60 'doctor names the MTU' 'FAIL connections: *TLS hangs*MTU*findings: 1' findings
await 30 "the client's log names the MTU" has MTU "$tmp/web1.log"
await 30 "the server's log names the MTU" has MTU "$tmp/server.log"
repair
enroll web2 "$clients" >/dev/null
