#!/usr/bin/env bash
# Measures what an agent costs that has nothing to do, and servers with many clients.
#
#   contrib/bench/fleet.sh [-quiet 1m] [-settle 30s] [-writes 100] [-members N] [-followers 1000] [-instances N] [-json FILE] [-help for more]
#
# Builds muster from this tree, and the release it must beat from git. Each runs a cluster of three servers and
# two clients as processes of this machine (Linux; addresses of 127.24.0.0/16), both at the same time. Prints a table of
#
#   CPU       the time that a process was on a CPU during a quiet minute, in percent of one core, and once more for
#             clients while -writes keys are written per second. With -members N, N more agents have joined by then, which
#             only gossip. Clients are then measured among them, too. 1,000 join within a minute on two cores and take 7 GB
#   RssAnon   resident memory at the end of that minute, without the pages of the program file, which
#             the kernel can drop, and which all processes of one program share
#   wake-ups  how often the kernel woke a thread of the process. Most of the CPU time of an idle process goes there
#
# Then -followers more clients follow the servers, each with a connection and an address of its own. They read what they are sent and do
# nothing else. The table says how long a change takes to reach all of them, from before it is sent to a server over HTTP, and what
# happens when a server is killed.
#
# With -instances N it measures something else: how long a server and a client with N instances take to start, and what it
# takes to save and restore a snapshot of them.
#
# The kernel counts CPU time for each process apart, so the machine's other work is not in it. It still
# costs a few percent, by way of the caches.
#
# MUSTER names a program to measure in place of one built from this tree, RELEASED one to compare it with; "none"
# leaves the comparison out.
set -euo pipefail
[ -z "${MUSTER:-}" ] || MUSTER=$(realpath "$MUSTER")
case ${RELEASED:-} in '' | none) ;; *) RELEASED=$(realpath "$RELEASED") ;; esac
cd "$(dirname "$0")/../.."

release=46c727c
work=$(mktemp -d "${TMPDIR:-/tmp}/muster-fleet.XXXXXX")
fleet=''
# shellcheck disable=SC2317 # the trap calls it
cleanup() {
  if [ -n "$fleet" ]; then # interrupted: it ends the agents it started
    kill "$fleet" 2>/dev/null || true
    wait "$fleet" 2>/dev/null || true
  fi
  rm -rf "$work"
}
trap cleanup EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

go build -o "$work/fleet" ./contrib/bench/fleet
if [ -z "${MUSTER:-}" ]; then
  MUSTER=$work/muster
  CGO_ENABLED=0 go build -o "$MUSTER" ./cmd/muster
fi
if [ -z "${RELEASED:-}" ]; then
  RELEASED=$work/released
  mkdir "$work/tree"
  git archive "$release" | tar -x -C "$work/tree"
  (cd "$work/tree" && CGO_ENABLED=0 go build -o "$RELEASED" ./cmd/muster)
fi
[ "$RELEASED" != none ] || RELEASED=''

echo "machine: $(nproc) x $(sed -n 's/^model name.*: //p' /proc/cpuinfo | sed -n 1p), $(uname -sr), $("$MUSTER" version | sed -n 1p), load average $(cut -d' ' -f1-3 /proc/loadavg)"
# Run beside the shell, not in its foreground, so that traps are obeyed at once.
"$work/fleet" -muster "$MUSTER" -released "$RELEASED" -dir "$work/agents" "$@" &
fleet=$!
status=0
wait "$fleet" || status=$?
fleet=''
exit "$status"
