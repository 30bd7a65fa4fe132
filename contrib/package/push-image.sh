#!/usr/bin/env bash
# Builds the image for amd64 and arm64 from the files of release.sh, and pushes it as REGISTRY/OWNER/NAME:VERSION.
# Usage: contrib/package/push-image.sh TAG DIRECTORY REGISTRY
# GITHUB_SERVER_URL and GITHUB_REPOSITORY (OWNER/NAME) name the repository. REGISTRY_USER and REGISTRY_PASSWORD log in.
# It needs podman, and qemu-user-static for the Dockerfile's commands on the other processor.
set -euo pipefail

fail() {
  echo "$0: $1" >&2
  exit 1
}

[ $# = 3 ] || fail 'usage: push-image.sh TAG DIRECTORY REGISTRY'
: "${GITHUB_SERVER_URL:?}" "${GITHUB_REPOSITORY:?}" "${REGISTRY_USER:?}" "${REGISTRY_PASSWORD:?}"
version=${1#v}
files=$(realpath "$2")
registry=$3
image=$registry/${GITHUB_REPOSITORY,,}:$version # registries refuse capital letters
cd "$(dirname "$0")/../.."

(cd "$files" && sha256sum --quiet -c SHA256SUMS) || fail "the files in $files do not match their checksums"

# The login and the list of images last only for this run.
tmp=$(mktemp -d)
list=localhost/muster-release:$$
trap 'podman manifest rm "$list" >/dev/null 2>&1 || true; rm -rf "$tmp"' EXIT
export REGISTRY_AUTH_FILE=$tmp/auth.json
printf %s "$REGISTRY_PASSWORD" | podman login --username "$REGISTRY_USER" --password-stdin "$registry"

podman manifest create "$list"
for arch in amd64 arm64; do
  # This directory replaces the Dockerfile's stage "build", so the image has the very program of the release.
  mkdir -p "$tmp/$arch/out"
  tar -C "$tmp/$arch/out" -xzf "$files/muster_${version}_linux_$arch.tar.gz" muster

  # Only Docker's format has HEALTHCHECK.
  podman build --format docker --layers=false --platform "linux/$arch" --pull=always --manifest "$list" \
    --build-context "build=$tmp/$arch" \
    --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
    --label "org.opencontainers.image.version=$version" \
    --target muster -f contrib/cluster/Dockerfile .
done

podman manifest push --all --format v2s2 "$list" "docker://$image"
echo "pushed $image"
