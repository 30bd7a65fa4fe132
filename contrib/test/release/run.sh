#!/usr/bin/env bash
# Builds a release for amd64 and arm64 twice, installs from a git URL, and asks the programs a name.
# Then it runs the other steps of .github/workflows/release.yml. It tests the commit, without changes that are not committed.
# Usage: contrib/test/release/run.sh. Needs root.
. "$(dirname "$0")/../lib.sh"
require qemu-aarch64-static:qemu-user-static dig:bind9-dnsutils curl:curl ip:iproute2
make_tmp

# Go takes a version from a tag only below v2, unless the module's path ends in the major version.
version=0.98.7-rc.1
platforms=(linux/amd64 linux/arm64)

step 'the first build, in this checkout'
contrib/package/release.sh $version "$tmp/first" "${platforms[@]}"
for arch in amd64 arm64; do
  mkdir "$tmp/$arch"
  tar -C "$tmp/$arch" -xzf "$tmp/first/muster_${version}_linux_$arch.tar.gz"
  # shellcheck disable=SC2016 # dpkg-deb expands the fields
  check "the deb for $arch" "0.98.7~rc.1-1 $arch" "$(dpkg-deb -W --showformat '${Version} ${Architecture}' "$tmp"/first/*_"$arch".deb)"
  check "muster-discover for $arch" 1 "$(dpkg-deb -c "$tmp"/first/*_"$arch".deb | grep -c ' ./usr/bin/muster-discover$')"
done
native=$tmp/$(go env GOHOSTARCH)/muster
check 'the version' "muster v$version" "$("$native" version | sed -n 1p)"
check 'the revision' "Revision $(git rev-parse HEAD | cut -c1-12)" "$("$native" version | sed -n 2p)"
check 'a licence' 'MPL-2.0' "$(awk '$2 == "github.com/hashicorp/raft" && NF == 3 {print $1}' "$tmp/first/dependencies.txt")"
check_output 'names that GitHub would change' '' find "$tmp/first" -type f -name '*[!-._a-zA-Z0-9]*'

step 'an install from a git URL, as run/install.md says'
git init -q --bare -b other "$tmp/origin.git"
git -C "$tmp/origin.git" fetch -q --no-tags --depth 1 "$repo" HEAD
git -C "$tmp/origin.git" -c user.name=test -c user.email=test@example.com tag -a "v$version" -m "muster $version" FETCH_HEAD
git -c advice.detachedHead=false clone -q --branch "v$version" "file://$tmp/origin.git" "$tmp/clone"
env -C "$tmp/clone" contrib/package/build.sh
dpkg-deb -x "$tmp"/clone/out/muster_*.deb "$tmp/installed"
check 'a build of a tag has its version' "muster v$version" "$("$tmp/installed/usr/bin/muster" version | sed -n 1p)"

step 'the second build, in that clone'
echo 'not committed' >"$tmp/clone/contrib/docs/draft.md"
(umask 077 && TZ=Asia/Tokyo "$tmp/clone/contrib/package/release.sh" "v$version" "$tmp/second" "${platforms[@]}" >/dev/null)
contrib/package/compare.sh "$tmp/first" "$tmp/second"

echo 'changed' >>"$tmp/second/dependencies.txt"
await_match 0 'a damaged file is found' '*do not match their checksums' contrib/package/compare.sh "$tmp/first" "$tmp/second"
(cd "$tmp/second" && sha256sum muster* dependencies.txt >SHA256SUMS)
await_match 0 'another build is found' '*the two builds differ*' contrib/package/compare.sh "$tmp/first" "$tmp/second"
rm -rf "$tmp/second" "$tmp/clone" "$tmp/origin.git"

step 'the installed program answers'
contrib/test/release/answers.sh "$tmp/installed/usr/bin/muster"

step 'the program for arm64 answers'
contrib/test/release/answers.sh "$(type -P qemu-aarch64-static)" "$tmp/arm64/muster"

step 'the image and the release'
contrib/test/release/publishing.sh "v$version" "$tmp/first"

step 'releases beside other releases'
contrib/test/release/tags.sh
summarize
