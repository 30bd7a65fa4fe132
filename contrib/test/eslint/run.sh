#!/usr/bin/env bash
# Runs eslint on each JavaScript file that old-files.txt does not list. That list only gets shorter.
. "$(dirname "$0")/../lib.sh"
make_tmp
require_node
here=contrib/test/eslint

git ls-files --cached --others --exclude-standard '*.js' '*.mjs' '*.cjs' >"$tmp/all-files"
mapfile -t files < <(grep -vxFf $here/old-files.txt "$tmp/all-files")
[ ${#files[@]} -gt 0 ] || fail 'git lists no new JavaScript file'

# One of eslint's packages has Go code. Inside the repository, "go vet ./..." and gofmt would read it.
cp $here/package.json $here/package-lock.json $here/eslint.config.mjs "$tmp"
(cd "$tmp" && npm ci --prefer-offline --ignore-scripts --loglevel error --no-audit --no-fund)

# eslint only warns of a file that it skips, so a warning fails too.
"$tmp/node_modules/.bin/eslint" --config "$tmp/eslint.config.mjs" --max-warnings 0 "${files[@]}"
echo "ok: eslint accepts ${#files[@]} files"
