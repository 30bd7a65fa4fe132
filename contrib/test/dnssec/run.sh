#!/usr/bin/env bash
# Validates muster's signed answers with delv, unbound and BIND, using the trust anchors of "muster dnssec ds". Every kind of
# answer must be secure, and must be rejected when one bit changes in transit. Then the key is rolled under load.
# Usage: contrib/test/dnssec/run.sh [MUSTER-BINARY]
. "$(dirname "$0")/../lib.sh"
export LC_ALL=C
require unbound:unbound named:bind9 dnssec-dsfromkey:bind9-utils delv:bind9-dnsutils python3:python3 ip:iproute2 \
  kresd:knot-resolver dnsmasq:dnsmasq-base
setup "$@"
isolate --net || true # without a namespace, the addresses below must be free on this host

server=127.22.0.1 client=127.22.0.2 proxy=127.22.0.3 resolvers=127.0.0.1

. "$repo/contrib/test/dnssec/agents.sh"
. "$repo/contrib/test/dnssec/validators.sh"
. "$repo/contrib/test/dnssec/answers.sh"
. "$repo/contrib/test/dnssec/typo.sh"
. "$repo/contrib/test/dnssec/rollover.sh"

start_server
start_client
start_validators
test_answers
test_resolver_apply
test_mistyped_domain
test_client_settings
test_without_server
test_rollover
test_key_backup
summarize
