#!/usr/bin/env bash
# Pushes the image of a release to a registry on loopback, and publishes its files with gh to a mock of GitHub.
# Everything runs in a network namespace without a route out.
# Usage: contrib/test/release/publishing.sh TAG DIRECTORY, with the files of a prerelease from release.sh. Needs root.
. "$(dirname "$0")/../lib.sh"
tag=$1
version=${tag#v}
files=$(realpath "$2")
require docker-registry:docker-registry skopeo:skopeo gh:gh python3:python3 perl:perl-base
make_tmp
. "$repo/contrib/test/lib/podman.sh"

registry=127.0.0.1:5000
export GITHUB_SERVER_URL=https://github.example GITHUB_REPOSITORY=Some-Owner/Muster
user=owner
password=secret
image=$registry/some-owner/muster:$version

step 'a registry that needs a login'
# shellcheck disable=SC2016 # the salt of bcrypt
perl -e 'print "$ARGV[0]:", crypt($ARGV[1], q{$2b$04$abcdefghijklmnopqrstuu}), "\n"' $user $password >"$tmp/htpasswd"
cat >"$tmp/registry.yml" <<CONF
version: 0.1
storage: {filesystem: {rootdirectory: $tmp/registry}}
http: {addr: "$registry"}
auth: {htpasswd: {realm: test, path: $tmp/htpasswd}}
CONF
spawn registry "${in_netns[@]}" docker-registry serve "$tmp/registry.yml"
await 60 'the registry' "${in_netns[@]}" curl -fsS --noproxy '*' -u $user:$password http://$registry/v2/

# Base images come from that registry too. A build in a chroot needs no cgroups, so it also runs inside a container.
cat >"$tmp/registries.conf" <<CONF
[[registry]]
location = "$registry"
insecure = true
[[registry]]
prefix = "docker.io"
location = "$registry"
insecure = true
[aliases]
"alpine" = "docker.io/library/alpine"
CONF
printf '[storage]\ndriver = "vfs"\ngraphroot = "%s"\nrunroot = "%s"\n' "$tmp/storage" "$tmp/run" >"$tmp/storage.conf"
export CONTAINERS_REGISTRIES_CONF=$tmp/registries.conf CONTAINERS_STORAGE_CONF=$tmp/storage.conf BUILDAH_ISOLATION=chroot

# Both stand-ins for Alpine have this machine's busybox, so the kernel needs no emulator for the Dockerfile's commands.
step 'base images'
base=$(sed -n 's/^ARG BASE_IMAGE=//p' contrib/cluster/Dockerfile)
busybox_root "$tmp/root"
podman manifest create localhost/base >/dev/null
for arch in amd64 arm64; do
  echo $arch >"$tmp/root/etc/base"
  tar -C "$tmp/root" -c . | podman import -q --arch $arch --change 'ENV PATH=/usr/local/bin:/bin' - localhost/base-$arch >/dev/null
  podman manifest add localhost/base containers-storage:localhost/base-$arch >/dev/null
done
podman manifest push -q --all --format v2s2 --creds $user:$password localhost/base "docker://$registry/library/$base"

step 'the image'
push_image() { REGISTRY_USER=$user REGISTRY_PASSWORD=$1 "${in_netns[@]}" contrib/package/push-image.sh "$tag" "$files" $registry; }
await_match 0 'a wrong password is refused' '*invalid username/password*' push_image wrong
push_image $password

inspect() { "${in_netns[@]}" skopeo "${@:2}" inspect --tls-verify=false --creds $user:$password --raw ${1:+"$1"} "docker://$image"; }
check 'the platforms' 'linux/amd64 linux/arm64' "$(inspect '' | jq -r '[.manifests[].platform | "\(.os)/\(.architecture)"] | join(" ")')"
for arch in amd64 arm64; do
  config=$(inspect --config --override-arch $arch)
  check "$arch: the health check" 'CMD muster ready -current-settings' "$(jq -r '.config.Healthcheck.Test | join(" ")' <<<"$config")"
  check "$arch: the source" "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" "$(jq -r '.config.Labels["org.opencontainers.image.source"]' <<<"$config")"

  pulled=$(podman pull -q --creds $user:$password --arch $arch "$image")
  root=$(podman image mount "$pulled")
  released=$(tar -xzOf "$files/muster_${version}_linux_$arch.tar.gz" muster | sha256sum)
  check "$arch: the base" $arch "$(<"$root/etc/base")"
  check "$arch: the program of the release" "$released" "$(sha256sum <"$root/usr/local/bin/muster")"
  check "$arch: its owner and mode" '0 755' "$(stat -c '%u %a' "$root/usr/local/bin/muster")"
  podman image unmount "$pulled" >/dev/null
done

step 'the release'
mkdir -p "$tmp/github/assets"
spawn github "${in_netns[@]}" python3 contrib/test/release/github.py 8080 "$GITHUB_REPOSITORY" "$tag" "$tmp/github"
await 60 'the mock of GitHub' "${in_netns[@]}" curl -sS --noproxy '*' http://127.0.0.1:8080/
# gh speaks plain HTTP to github.localhost, and the mock is its proxy.
publish() {
  "${in_netns[@]}" env -u no_proxy -u NO_PROXY HTTP_PROXY=http://127.0.0.1:8080 GH_HOST=github.localhost GH_TOKEN=test \
    GH_CONFIG_DIR="$tmp/gh" GH_NO_UPDATE_NOTIFIER=1 contrib/package/publish.sh "$1" "$files" $registry
}
await_match 0 'the files of another tag are refused' '*are not those of v0.0.1' publish v0.0.1
publish "$tag"

release() { jq -r "$1" "$tmp/github/release.json"; }
check 'the tag' "$tag" "$(release .tag_name)"
check 'the release is no draft' false "$(release .draft)"
check 'a release candidate is a prerelease' true "$(release .prerelease)"
check 'the notes name the image' "$image" "$(release .body | grep -oF "$image")"
contrib/package/compare.sh "$files" "$tmp/github/assets"
summarize
