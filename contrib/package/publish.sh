#!/usr/bin/env bash
# Creates the release of a pushed tag on GitHub, and attaches the files of release.sh.
# Usage: contrib/package/publish.sh TAG DIRECTORY REGISTRY
# GITHUB_SERVER_URL and GITHUB_REPOSITORY (OWNER/NAME) name the repository. It needs gh, which logs in with GH_TOKEN.
set -euo pipefail

fail() {
  echo "$0: $1" >&2
  exit 1
}

[ $# = 3 ] || fail 'usage: publish.sh TAG DIRECTORY REGISTRY'
: "${GITHUB_SERVER_URL:?}" "${GITHUB_REPOSITORY:?}"
tag=$1
version=${tag#v}
image=$3/${GITHUB_REPOSITORY,,}:$version
manual=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$tag/contrib/docs
cd "$2"

sha256sum --quiet -c SHA256SUMS || fail "the files in $2 do not match their checksums"
[ -e "muster_${version}_linux_amd64.tar.gz" ] || fail "the files in $2 are not those of $tag"

notes="- [Install]($manual/run/install.md) the deb, the rpm or an archive.
- Check your download with \`sha256sum --ignore-missing -c SHA256SUMS\`.
- The image for amd64 and arm64 is \`$image\`.
- Before you upgrade a cluster, read [the steps and the notes]($manual/run/upgrades.md)."

# releases FILTER: applies a filter of jq to each published release.
releases() { gh api --paginate "repos/$GITHUB_REPOSITORY/releases" --jq ".[] | select(.draft | not) | $1"; }

# GitHub's form "Draft a new release" creates the tag together with a release, which then lacks only the files.
# SHA256SUMS comes last, so a release that has it is complete. People may have downloaded its files, so they never change.
complete=$(releases "select(.tag_name == \"$tag\") | any(.assets[]; .name == \"SHA256SUMS\")") # empty without a release
[ "$complete" != true ] || fail "the release $tag already has its files; push a new tag for other files"
if [ "$complete" = false ]; then
  mapfile -t files < <(awk '{print "./" $2}' SHA256SUMS)
  gh release upload "$tag" --repo "$GITHUB_REPOSITORY" --clobber "${files[@]}"
  gh release upload "$tag" --repo "$GITHUB_REPOSITORY" ./SHA256SUMS
  exit
fi

# By default GitHub marks each new release as the latest, also 0.3.1 after 0.4.0.
earlier=$(releases 'select(.prerelease | not) | .tag_name | select(test("^v[0-9]"))')
highest=$(printf '%s\n' "$earlier" "$tag" | sort -V | tail -n 1)

flags=(--repo "$GITHUB_REPOSITORY" --verify-tag --title "muster $version" --notes "$notes")
if [[ $version == *-* ]]; then
  flags+=(--prerelease)
elif [ "$highest" = "$tag" ]; then
  flags+=(--latest)
else
  flags+=(--latest=false)
fi

# gh keeps the release a draft until it has uploaded every file.
gh release create "$tag" "${flags[@]}" ./*
