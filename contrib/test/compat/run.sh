#!/usr/bin/env bash
# Official clients against the built binary: the Go client's module on a single server and a cluster,
# python-consul, npm consul, HAProxy, nginx, Prometheus, Patroni, consul-template, consul_exporter and Ansible; then clients with tokens.
# Usage: contrib/test/compat/run.sh MUSTER-BINARY
set -euo pipefail
cd "$(dirname "$0")"
MUSTER=$(cd - >/dev/null && realpath "$1")
export MUSTER

step() { printf -- '-- %s (%ss)\n' "$1" "$SECONDS"; }

step 'official Go client'
go mod tidy -diff
go vet ./...
go test -count=1 -v . >/tmp/compat.$$ 2>&1 || { grep -vE '^(=== |\s*--- PASS)' /tmp/compat.$$ || true; rm -f /tmp/compat.$$; exit 1; }
grep '^official client:' /tmp/compat.$$
rm -f /tmp/compat.$$

run() { step "$1"; timeout 300 "./$1.sh"; }
for name in scripts haproxy nginx prometheus patroni template exporter ansible; do run "$name"; done
run acl-client
run acl-python
run acl-ansible
run acl-prometheus
step 'done'
