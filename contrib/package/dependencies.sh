#!/usr/bin/env bash
# Prints the modules that Go programs contain, with their licences: first as a list, then with the full texts.
# It fails on a module whose licence it does not know, so that somebody reads that licence before a release.
# Usage: contrib/package/dependencies.sh BINARY...
set -euo pipefail
export LC_ALL=C

# Each line has a licence's SPDX name and a phrase that identifies its text. The first match counts.
known='MPL-2.0 Mozilla Public License,? [Vv]ersion 2\.0
Apache-2.0 Apache License,? Version 2\.0
MIT Permission is hereby granted, free of charge
BSD-3-Clause Redistribution and use in source and binary forms.* endorse or promote
BSD-2-Clause Redistribution and use in source and binary forms
ISC Permission to use, copy, modify, and(/or)? distribute this software for any'

licence_files() { find "$1" -maxdepth 1 -type f -iregex '.*/\(licen[cs]e\|copying\|notice\)[^/]*' ! -name '*.go' | sort; }

# identify DIRECTORY: prints the names of a module's licences.
identify() {
  local file text name phrase
  while read -r file; do
    text=$(tr -s '[:space:]' ' ' <"$file")
    while read -r name phrase; do
      if [[ $text =~ $phrase ]]; then echo "$name" && break; fi
    done <<<"$known"
  done < <(licence_files "$1") | sort -u | paste -sd,
}

# linked_modules reads the output of "go version -m". There, a line with "=>" replaces the module of the line before it.
linked_modules() {
  awk '
    $1 == "dep" || $1 == "mod" { n++; own = ($2 == "muster") }
    ($1 == "dep" || $1 == "mod" || $1 == "=>") && !own { linked[n] = $2 "@" $3 }
    END { for (n in linked) print linked[n] }' | sort -u
}

built=$(go version -m "$@")
mapfile -t modules < <(linked_modules <<<"$built")
directories=$(go mod download -C / -json "${modules[@]}" | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p')
mapfile -t directories <<<"$directories"
[ ${#directories[@]} = ${#modules[@]} ] || { echo "$0: Go did not find every module" >&2; exit 1; }

# Debian and others move Go's licence out of GOROOT, each to its own place and form. So this tree has a copy.
modules+=("go@$(sed -n '1s/.*: go//p' <<<"$built")")
directories+=("$(dirname "$0")/go")

for i in "${!modules[@]}"; do
  licence=$(identify "${directories[i]}")
  [ -n "$licence" ] || { echo "$0: ${modules[i]} has no known licence; read it in ${directories[i]}" >&2; exit 1; }
  printf '%-14s %s\n' "$licence" "${modules[i]/@/ }"
done
for i in "${!modules[@]}"; do
  while read -r file; do
    printf '\n==== %s, %s\n\n' "${modules[i]/@/ }" "${file##*/}"
    cat "$file"
  done < <(licence_files "${directories[i]}")
done
