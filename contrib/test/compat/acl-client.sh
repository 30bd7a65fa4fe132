#!/usr/bin/env bash
# The official Go client's own tests of tokens, policies and roles. They start the program "consul" that PATH has. The one of auth
# methods is left out: there are no logins.
set -euo pipefail
cd "$(dirname "$0")"
# shellcheck source=tools.sh disable=SC1091,SC2154
. ./tools.sh
mkdir "$dir/bin"
ln -s "$MUSTER" "$dir/bin/consul"
tests='^(TestAPI_ACL.*|TestAPI_AgentUpdateToken|TestAgent_ServiceRegisterOpts_Token|TestAPI_Snapshot_Options)$'
PATH=$dir/bin:$PATH go test -count=1 -v -run "$tests" github.com/hashicorp/consul/api >"$dir/tests.log" 2>&1 ||
  { grep -E '^\s*(--- FAIL|[a-z_]+_test.go:|Error)' "$dir/tests.log" >&2 || true; fail "the client's own tests"; }
echo "official client: $(grep -c '^--- PASS' "$dir/tests.log") of its own tests of ACLs"
