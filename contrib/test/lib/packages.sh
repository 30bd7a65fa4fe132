# shellcheck shell=bash disable=SC2154 # uses lib.sh
# Builds the packages of this tree and of the last release. Source it after setup.
# Scripts that get the same $BUILD_DIR share the results. Each directory appears only when it is complete.

packages=${BUILD_DIR:-$tmp/build}/packages
old_packages=${BUILD_DIR:-$tmp/build}/old-packages

# build_packages builds the deb and the rpm of $MUSTER into $packages.
build_packages() {
  [ ! -d "$packages" ] || return 0
  rm -rf "$packages.new"
  contrib/package/build.sh "$MUSTER" "$packages.new" >/dev/null
  mv "$packages.new" "$packages"
}

# build_old_package builds the deb of the last release into $old_packages/COMMIT.
build_old_package() {
  local tree=$tmp/release-$last_release result=$old_packages/$last_release
  [ ! -d "$result" ] || return 0
  git cat-file -e "$last_release" 2>/dev/null || fail "this clone lacks $last_release, the commit of the last release"

  build_release "$last_release" "$tree"
  # An upgrade never runs muster-discover, so any Go program can replace it.
  MUSTER_DISCOVER=$tree/muster "$tree/contrib/package/build.sh" "$tree/muster" "$tree/out" >/dev/null

  mkdir -p "$result.new"
  mv "$tree"/out/*.deb "$result.new"
  mv "$result.new" "$result"
  rm -rf "$tree"
}
