#!/usr/bin/env bash
# Compares the list of contrib/package/dependencies.sh with the modules that Go selects for the program.
# Usage: contrib/test/dependencies.sh [MUSTER-BINARY]
. "$(dirname "$0")/lib.sh"
setup "$@"

# If go.mod replaces a module, the program contains the replacement.
format='{{with .Module}}{{if not .Main}}{{with or .Replace .}}{{.Path}} {{.Version}}{{end}}{{end}}{{end}}'
CGO_ENABLED=0 go list -deps -f "$format" ./cmd/muster | sort -u >"$tmp/selected"

# The list ends at the first empty line.
contrib/package/dependencies.sh "$MUSTER" | sed '/^$/,$d' | awk '$2 != "go" { print $2, $3 }' | sort >"$tmp/listed"

diff "$tmp/selected" "$tmp/listed" || fail 'dependencies.sh lists other modules than the program contains'
echo "ok: $(wc -l <"$tmp/listed") modules"
