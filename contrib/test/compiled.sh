#!/usr/bin/env bash
# Keeps the first build short. It judges by what the compiler writes, because a time would depend on the machine.
# "Build time" in contrib/development/README.md says what to do if it fails.
. "$(dirname "$0")/lib.sh"
cd "$repo"

# These are the flags of .ci/run, whose compiled packages the script shares. Go's defaults give a third more bytes.
export CGO_ENABLED=0
flags=(-trimpath -gcflags=all=-dwarf=false)
limit_mib=250

# Any package that reaches the state's tables or a B-tree has a symbol of the tree's generic nodes.
node_symbol='muster/catalog/internal/btree\.(\(\*)?node\['
owners='muster/catalog/internal/btree muster/catalog/state'

packages=$(go list "${flags[@]}" -export -deps -f '{{.ImportPath}} {{.Export}}' ./cmd/muster | grep '^muster/' | sort)
nm=$(go tool -n nm)

bytes=0
with_nodes=()
while read -r package file; do
  bytes=$((bytes + $(stat -c %s "$file")))
  symbols=$("$nm" "$file")
  if grep -qE "$node_symbol" <<<"$symbols"; then with_nodes+=("$package"); fi
done <<<"$packages"

mib=$((bytes / 1024 / 1024))
echo "compiled packages: $mib MiB"

advice='See "Build time" in contrib/development/README.md'
[ "${with_nodes[*]}" = "$owners" ] || fail "the B-tree is compiled in: ${with_nodes[*]}; want: $owners. $advice"
[ $mib -le $limit_mib ] || fail "the compiled packages exceed $limit_mib MiB. $advice"
