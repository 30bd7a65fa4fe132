#!/usr/bin/env bash
# Clicks through the web UI in a headless Chromium, against real agents.
# Usage: contrib/test/ui/run.sh [MUSTER-BINARY]. run.mjs describes further variables.
. "$(dirname "$0")/../lib.sh"
require chromium:chromium node:nodejs npm:npm
setup "$@"
cd contrib/test/ui
CHROMIUM=$(type -P chromium)
export CHROMIUM

PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD=1 npm ci --silent --no-audit --no-fund
supervise timeout 900 node run.mjs
