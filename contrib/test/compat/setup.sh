# shellcheck shell=bash disable=SC2034 # the scripts that source this read $net
# The start of every script in this directory. It changes to this directory and picks the loopback network $net.
. "$(dirname "$0")/../lib.sh"
require curl:curl jq:jq
setup "$@"
cd contrib/test/compat
net=$(random_net)
