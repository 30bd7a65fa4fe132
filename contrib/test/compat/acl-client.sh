#!/usr/bin/env bash
# The official Go client's own tests of tokens, policies and roles. They start the program "consul" from PATH.
# Its one test of auth methods needs the type kubernetes. login_test.go uses the client with the type jwt.
. "$(dirname "$0")/setup.sh"
mkdir "$tmp/bin"
ln -s "$MUSTER" "$tmp/bin/consul"
tests='^(TestAPI_ACL.*|TestAPI_AgentUpdateToken|TestAgent_ServiceRegisterOpts_Token|TestAPI_Snapshot_Options)$'
PATH=$tmp/bin:$PATH go test -count=1 -v -run "$tests" github.com/hashicorp/consul/api >"$tmp/tests.log" 2>&1 ||
  { grep -E '^\s*(--- FAIL|[a-z_]+_test.go:|Error)' "$tmp/tests.log" >&2 || true; fail "the client's own tests"; }
echo "official client: $(grep -c '^--- PASS' "$tmp/tests.log") of its own tests of ACLs"
