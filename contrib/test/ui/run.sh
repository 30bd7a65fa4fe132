#!/usr/bin/env bash
# Clicks through the web UI in a headless Chromium, and through the key editor in Firefox, against real agents.
# Usage: contrib/test/ui/run.sh [MUSTER-BINARY]. run.mjs describes further variables.
. "$(dirname "$0")/../lib.sh"
require chromium:chromium firefox-esr:firefox-esr
setup "$@"
require_node
cd contrib/test/ui
CHROMIUM=$(type -P chromium)
FIREFOX=$(type -P firefox-esr)
export CHROMIUM FIREFOX

[ -n "$isolated" ] || PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD=1 npm ci --loglevel error --no-audit --no-fund
isolate --net || true # Chromium aborts its requests when an interface of the host changes
supervise timeout 1500 node run.mjs
supervise timeout 300 node firefox.mjs
