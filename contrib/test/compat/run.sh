#!/usr/bin/env bash
# Runs Consul's clients against muster: first the official Go client, then the scripts that README.md lists.
# Usage: contrib/test/compat/run.sh [MUSTER-BINARY]
. "$(dirname "$0")/../lib.sh"
setup "$@"
cd contrib/test/compat

step 'official Go client'
go mod tidy -diff
go vet ./...
go test -count=1 -v . >"$tmp/go-test" 2>&1 || { grep -vE '^(=== |\s*--- PASS)' "$tmp/go-test" || true; fail 'the official Go client'; }
grep '^official client:' "$tmp/go-test"

for name in scripts haproxy haproxy-defaults nginx prometheus patroni template exporter ansible ansible-current acl-client acl-python acl-ansible acl-prometheus; do
  step "$name"
  supervise timeout 600 "./$name.sh"
done
echo 'compat passed'
