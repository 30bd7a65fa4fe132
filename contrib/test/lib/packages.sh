# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Builds the packages of this tree and of earlier releases. Source it after setup.
# Scripts that get the same $BUILD_DIR share the results. Each directory appears only when it is complete.

packages=${BUILD_DIR:-$tmp/build}/packages
old_packages=${BUILD_DIR:-$tmp/build}/old-packages

# The commits of the releases that an upgrade must work from.
releases=(46c727c dd41eac 8318bdb5 d89b4530 c9809584 2cdca254 2f50c71c 961153da b3ee3640 56a92382 78c37ad7 ec667fbc)

# build_packages builds the deb and the rpm of $MUSTER into $packages.
build_packages() {
  [ ! -d "$packages" ] || return 0
  rm -rf "$packages.new"
  contrib/package/build.sh "$MUSTER" "$packages.new" >/dev/null
  mv "$packages.new" "$packages"
}

# build_old_packages builds the deb of each release into $old_packages/COMMIT.
build_old_packages() {
  local release tree
  mkdir -p "$old_packages"
  for release in "${releases[@]}"; do
    [ ! -d "$old_packages/$release" ] || continue
    if ! git cat-file -e "$release" 2>/dev/null; then
      skip "the upgrade from $release, because this clone lacks that commit"
      continue
    fi
    tree=$tmp/release-$release
    mkdir -p "$old_packages/$release.new"
    build_release "$release" "$tree"
    # An upgrade never runs muster-discover, so any Go program can replace it.
    MUSTER_DISCOVER=$tree/muster "$tree/contrib/package/build.sh" "$tree/muster" "$tree/out" >/dev/null
    mv "$tree"/out/*.deb "$old_packages/$release.new"
    mv "$old_packages/$release.new" "$old_packages/$release"
    rm -rf "$tree"
  done
}
