#!/usr/bin/env bash
# Repeats the short tests of each package, to find tests that fail by chance. It prints a line for each package, and keeps
# the output of failed runs. Each run is a new process, as it is for a user.
# A package gets up to $RUNS runs (100). The time is shared out so that all runs take about $MINUTES minutes (60), and
# slow packages therefore get fewer. Compiling comes on top.
# Usage: contrib/test/repeat.sh [PACKAGE...]
. "$(dirname "$0")/lib.sh"
keep_logs=yes
make_tmp
runs=${RUNS:-100} minutes=${MINUTES:-60}

mapfile -t packages < <(go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "${@:-./...}")
[ ${#packages[@]} -gt 0 ] || fail 'no package has tests'
mkdir "$tmp/build"

declare -A completed=() failures=() spent=()
all_spent=0 # in milliseconds, like spent

now() { date +%s%3N; }
program_of() { echo "$tmp/build/${1//\//-}.test"; }

# run_once PACKAGE
run_once() {
  local log=$tmp/${1//\//-}-${completed[$1]}.log began took
  began=$(now)
  if env -C "$repo/${1#muster/}" "$(program_of "$1")" -test.short -test.timeout 10m >"$log" 2>&1 </dev/null; then
    rm "$log"
  else
    failures[$1]=$((${failures[$1]} + 1))
    echo "FAIL: $log: $(grep -aE '^ *--- FAIL|^panic:' "$log" | sed -n 1p)"
  fi

  took=$(($(now) - began))
  completed[$1]=$((${completed[$1]} + 1))
  spent[$1]=$((${spent[$1]} + took))
  all_spent=$((all_spent + took))
}

step "compile and run ${#packages[@]} packages"
for package in "${packages[@]}"; do
  go test -c -vet=off -ldflags=-s -o "$(program_of "$package")" "$package"
  completed[$package]=0 failures[$package]=0 spent[$package]=0
  run_once "$package"
done

# Each round gives every package another second. One that has used more than that sits out until the others catch up.
step 'repeat them'
allowed=0 unfinished=yes
while [ -n "$unfinished" ]; do
  allowed=$((allowed + 1000)) unfinished=''
  for package in "${packages[@]}"; do
    while ((${completed[$package]} < runs && all_spent < minutes * 60000)); do
      unfinished=yes
      ((${spent[$package]} < allowed)) || break
      run_once "$package"
    done
  done
done

failed=0
printf '%5s %7s %8s  %s\n' runs failed seconds package
for package in "${packages[@]}"; do
  printf '%5d %7d %8d  %s\n' "${completed[$package]}" "${failures[$package]}" $((${spent[$package]} / 1000)) "$package"
  failed=$((failed + ${failures[$package]}))
done
[ $failed = 0 ] || fail "$failed runs failed"
