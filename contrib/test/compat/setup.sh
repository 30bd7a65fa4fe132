# shellcheck shell=bash disable=SC2034 # the scripts that source this read $net
# The start of every script in this directory. It changes to this directory and picks the loopback network $net.
. "$(dirname "$0")/../lib.sh"
require curl:curl jq:jq
setup "$@"
cd contrib/test/compat
net=$(random_net)

# With this file an agent stays a member when it stops, as it does under the package's unit. A restart then changes
# nothing in the catalog, so no later change hides what a program has lost during it.
echo '{"leave_on_terminate": false}' >"$tmp/stay.json"
