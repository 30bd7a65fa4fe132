#!/usr/bin/env bash
# The pages of the UI in a headless Chromium, clicked through against real agents.
# Usage: contrib/test/ui/run.sh MUSTER-BINARY
set -euo pipefail
cd "$(dirname "$0")"
MUSTER=$(cd - >/dev/null && realpath "$1")
export MUSTER

need=()
for tool in chromium:chromium node:nodejs npm:npm; do
  command -v "${tool%%:*}" >/dev/null || need+=("${tool##*:}")
done
if [ ${#need[@]} -gt 0 ]; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${need[@]}"
fi
CHROMIUM=$(command -v chromium)
export CHROMIUM

PLAYWRIGHT_SKIP_BROWSER_DOWNLOAD=1 npm ci --silent --no-audit --no-fund
timeout 300 node run.mjs
