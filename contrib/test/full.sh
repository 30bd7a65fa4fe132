#!/usr/bin/env bash
# Runs the cases that "go test -tags full ./..." has beyond "go test ./...", and repeats few others. -l only lists them.
# Usage: contrib/test/full.sh [-l]
. "$(dirname "$0")/lib.sh"
cd "$repo"

# sized_packages prints the packages whose tests import testsize. No other has a full size.
sized_packages() {
  go list -test -f '{{.ImportPath}} {{join .Deps " "}} ' ./... |
    sed -n 's|^muster/\([^ ]*\)\.test .* muster/contrib/testkit/testsize .*|./\1|p'
}

# sized_tests PACKAGE: prints the tests whose own code asks for the size. If any other code does, such as a helper, it
# prints nothing, and the whole package must run.
sized_tests() {
  local asks='testsize[.]|^//go:build .*full'
  has -F 'testseed.TryAllCases()' "$1"/*_test.go || asks+='|rapid[.](Make)?Check'

  awk -v asks="$asks" '
    /^[a-z]/ || FNR == 1 { test = "" }
    /^func Test/ && !/^func TestMain\(/ { test = substr($2, 1, index($2, "(") - 1) }
    $0 ~ asks { found[test] = 1 }
    END { if (!("" in found)) for (test in found) print test }' "$1"/*_test.go
}

packages=$(sized_packages)
[ -n "$packages" ] || fail 'no package has a full size'

whole=() partial=() names=''
for package in $packages; do
  tests=$(sized_tests "$package" | sort | paste -sd'|')
  echo "$package: ${tests:-all tests}"

  if [ -z "$tests" ]; then
    whole+=("$package")
  else
    partial+=("$package")
    names+=${names:+|}$tests
  fi
done
[ "${1:-}" != -l ] || exit 0

require_test_programs
flags=(-count=1 -tags full -timeout 20m)
status=0
[ ${#whole[@]} = 0 ] || go test "${flags[@]}" "${whole[@]}" || status=1

[ ${#partial[@]} = 0 ] || go test "${flags[@]}" -run "^($names)\$" "${partial[@]}" || status=1
exit $status
