#!/usr/bin/env bash
# Runs each fuzz target for a while, and prints how many inputs it tried.
# Usage: contrib/test/fuzz.sh [TIME [PATTERN]]. TIME is per target, 1m by default. PATTERN selects targets by package or name.
# Go saves a failing input under the package's testdata/fuzz. Commit it with the fix, and "go test" repeats it.
# A bare "context deadline exceeded" at the end of TIME is https://go.dev/issue/75804. A number of inputs, like 1000x, avoids it.
. "$(dirname "$0")/lib.sh"
duration=${1:-1m} pattern=${2:-.}
[[ $duration =~ ^([0-9]+[hms])+$|^[0-9]+x$ ]] || fail 'usage: fuzz.sh [TIME [PATTERN]]; write TIME like 30s, 5m, or 1000x for a number of inputs'
make_tmp

mapfile -t targets < <(git grep -o '^func Fuzz\w*' -- '*_test.go' | sed 's|/[^/]*:func | |' | grep -E -- "$pattern")
[ ${#targets[@]} -gt 0 ] || fail "no fuzz target matches '$pattern'"

for target in "${targets[@]}"; do
  package=${target% *} name=${target#* }
  # Go minimizes each new input for up to a minute by default, which would use up a short run.
  if go test -vet=off -run '^$' -fuzz "^$name\$" -fuzztime "$duration" -fuzzminimizetime 20x "./$package" >"$tmp/output" 2>&1; then
    passed=$((passed + 1))
    printf 'ok    %-50s %10s inputs\n' "$target" "$(sed -n 's/.* execs: \([0-9]*\).*/\1/p' "$tmp/output" | tail -n 1)"
  else
    failed=$((failed + 1))
    echo "FAIL  $target"
    grep -v '^fuzz: ' "$tmp/output"
  fi
done
summarize
