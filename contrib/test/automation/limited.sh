# shellcheck shell=bash disable=SC2154 # uses site.sh
# A host with a limited invitation joins the cluster of the example inventory, and leaves it again.

# set_web2 INVITE-FLAGS SERVICES
set_web2() {
  printf 'muster_invite_flags: %s\nmuster_services: %s\n' "$1" "$2" >"$site/host_vars/web2/muster.yml"
}
has_instance() { lookup server1 "$1" | has -xF "${address[web2]}"; }

step 'the run fails while the invitation leaves out a service'
create web2
printf '        web2:\n' >>"$site/inventory.yml"
services='[{name: muster, port: 8500}, {name: web, port: 8080, check: {http: /}}, {Name: shop, ID: shop-1}]'
set_web2 '-service web' "$services"
play_fails 'sudo muster host allow web2 -service muster' --limit web2
has -F 'sudo muster host allow web2 -service shop' "$tmp/play" || fail "a service with an ID is not named: $(play_errors)"
has_no -F 'host allow web2 -service web' "$tmp/play" || fail 'a registered service is named'
await 30 'the allowed service is in DNS' has_instance web

step 'the agent names the remedy too, and only the management token can apply it'
await_match 30 'reload names the command' '*muster host allow web2 -service shop*management token*' on web2 muster reload
await_match 30 'the host cannot allow itself' '*management token*' exits 1 on web2 muster host allow web2 -service shop

on server1 muster host allow web2 -service muster -service shop
for service in muster shop; do await 30 "$service is in DNS without a reload" has_instance $service; done

step 'a refused service of another file does not fail the run'
on web2 tee /etc/muster.d/own.json <<<'{"service": {"name": "own"}}' >/dev/null
play --limit web2
is true json '.acl | has("refused service own")' on web2 muster info

step 'a rebuilt host keeps the services that were allowed later, and gets no others'
destroy web2
create web2
set_web2 "''" "${services%]}, {name: other}]"
play_fails 'sudo muster host allow web2 -service other' --limit web2
has_no -E 'host allow web2 -service (web|muster|shop)' "$tmp/play" || fail 'the host has lost a service'

step "the reference's flags suit the example's services"
destroy web2
on server1 muster host revoke -yes web2
create web2
# shellcheck disable=SC2016 # the backticks are Markdown
flags=$(sed -n 's/^| `muster_invite_flags` |[^`]*`\([^`]*\)`.*/\1/p' contrib/docs/reference/integrations.md)
set_web2 "$flags" '[{name: muster, port: 8500}, {name: web, port: 8080, check: {http: /}}]'
play --limit web2

step 'a rotation of the gossip key names a host that has left'
on web2 muster leave
is web2 members left on server1 muster
await_match 30 'the rotation names it' '*have missed the new key: web2 in dc1.*' on server1 muster keyring -rotate
