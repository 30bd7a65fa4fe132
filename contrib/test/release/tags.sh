#!/usr/bin/env bash
# Runs publish.sh with small files against a mock of GitHub that already has releases.
# Usage: contrib/test/release/tags.sh. Needs root.
. "$(dirname "$0")/../lib.sh"
require gh:gh python3:python3 jq:jq curl:curl ip:iproute2
make_tmp
isolate --net

export GITHUB_SERVER_URL=https://github.example GITHUB_REPOSITORY=Some-Owner/Muster
others='[
  {"tag_name": "v0.10.0", "draft": false, "prerelease": false},
  {"tag_name": "v0.9.0", "draft": false, "prerelease": false},
  {"tag_name": "v0.12.0-rc.1", "draft": false, "prerelease": true},
  {"tag_name": "v0.13.0", "draft": true, "prerelease": false}]'

# prepare TAG OTHER-RELEASES: makes the files of a release, and the state of the mock.
prepare() {
  tag=$1
  files=$tmp/$tag/files
  github=$tmp/$tag/github
  mkdir -p "$files" "$github/assets"
  echo "$2" >"$github/others.json"

  echo program >"$files/muster_${tag#v}_linux_amd64.tar.gz"
  echo licences >"$files/dependencies.txt"
  (cd "$files" && sha256sum muster* dependencies.txt >SHA256SUMS)
}

# gh speaks plain HTTP to github.localhost, and the mock is its proxy.
publish() {
  spawn github python3 contrib/test/release/github.py 8080 "$GITHUB_REPOSITORY" "$tag" "$github"
  local mock=$! status=0
  await 60 'the mock of GitHub' curl -sS --noproxy '*' http://127.0.0.1:8080/

  env -u no_proxy -u NO_PROXY HTTP_PROXY=http://127.0.0.1:8080 GH_HOST=github.localhost GH_TOKEN=test \
    GH_CONFIG_DIR="$tmp/gh" GH_NO_UPDATE_NOTIFIER=1 contrib/package/publish.sh "$tag" "$files" ghcr.example || status=$?
  stop $mock
  return $status
}

release() { jq -r "$1" "$github/release.json"; }

prepare v0.3.0 '[]'
publish
check 'the first release is the latest' true "$(release .make_latest)"

prepare v0.9.1 "$others"
publish
check 'a patch for an older release is not the latest' false "$(release .make_latest)"

prepare v0.11.0 "$others"
publish
check 'a higher prerelease or draft does not count' true "$(release .make_latest)"

prepare v0.12.0-rc.2 "$others"
publish
check 'a release candidate is not the latest' 'true null' "$(release '"\(.prerelease) \(.make_latest)"')"

step 'a release from the form on GitHub, after an upload that broke off'
prepare v0.14.0 "$others"
echo '{"tag_name": "v0.14.0", "draft": false, "prerelease": false, "body": "by hand"}' >"$github/release.json"
echo lic >"$github/assets/dependencies.txt"
publish
contrib/package/compare.sh "$files" "$github/assets"
check 'the notes stay' 'by hand' "$(release .body)"

step 'a second run'
echo other >"$files/dependencies.txt"
(cd "$files" && sha256sum muster* dependencies.txt >SHA256SUMS)
await_match 0 'a complete release is refused' '*already has its files*' publish
check 'its files stay' licences "$(<"$github/assets/dependencies.txt")"
summarize
