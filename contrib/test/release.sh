#!/usr/bin/env bash
# Builds a release for this machine twice, from different clones, and compares the results.
. "$(dirname "$0")/lib.sh"
make_tmp
platform=$(go env GOOS)/$(go env GOARCH)

step 'the first build'
contrib/package/release.sh 9.8.7-rc.1 "$tmp/first" "$platform"
(cd "$tmp/first" && sha256sum --quiet -c SHA256SUMS)
tar -C "$tmp" -xzf "$tmp"/first/*.tar.gz
check 'the version' 'muster v9.8.7-rc.1' "$("$tmp/muster" version | sed -n 1p)"
check 'the revision' "Revision $(git rev-parse HEAD | cut -c1-12)" "$("$tmp/muster" version | sed -n 2p)"
check 'the version of the deb' '9.8.7~rc.1-1' "$(dpkg-deb -f "$tmp"/first/*.deb Version)"
check 'a licence' 'MPL-2.0' "$(awk '$2 == "github.com/hashicorp/raft" && NF == 3 {print $1}' "$tmp/first/dependencies.txt")"

step 'the second build'
git init -q -b other "$tmp/clone"
git -C "$tmp/clone" fetch -q --depth 1 "$repo" HEAD
git -C "$tmp/clone" checkout -q FETCH_HEAD
echo 'not committed' >"$tmp/clone/contrib/docs/draft.md"
(umask 077 && TZ=Asia/Tokyo "$tmp/clone/contrib/package/release.sh" 9.8.7-rc.1 "$tmp/second" "$platform" >/dev/null)
diff "$tmp/first/SHA256SUMS" "$tmp/second/SHA256SUMS" || fail 'the two builds differ'
summarize
