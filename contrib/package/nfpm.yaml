# The deb and the rpm. contrib/package/build.sh creates the files in $OUT and runs nfpm.
# It drops the line of muster-discover if the packages leave that program out.
name: muster
arch: ${ARCH}
platform: linux
version: ${VERSION}
release: "1"
section: net
priority: optional
maintainer: ${MAINTAINER}
description: |
  Service discovery with DNS in front
  A daemon that answers DNS from a replicated catalog of services, probes their
  instances, and leaves an instance out of its answers the moment a probe fails.
  Its HTTP API is compatible with Consul's.
license: Apache-2.0
umask: 0o022
disable_globbing: true # the path of the clone may have brackets
contents:
  - {src: "${OUT}/muster", dst: /usr/bin/muster, expand: true, file_info: {mode: 0755}}
  - {src: "${OUT}/muster-discover", dst: /usr/bin/muster-discover, expand: true, file_info: {mode: 0755}}
  - {src: contrib/systemd/muster.service, dst: /usr/lib/systemd/system/muster.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-retry.service, dst: /usr/lib/systemd/system/muster-retry.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-dns.socket, dst: /usr/lib/systemd/system/muster-dns.socket, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-containers.service, dst: /usr/lib/systemd/system/muster-containers.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-enroll.service, dst: /usr/lib/systemd/system/muster-enroll.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-return.service, dst: /usr/lib/systemd/system/muster-return.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-drain.service, dst: /usr/lib/systemd/system/muster-drain.service, file_info: {mode: 0644}}
  - {src: contrib/systemd/muster-leave.service, dst: /usr/lib/systemd/system/muster-leave.service, file_info: {mode: 0644}}
  - {src: contrib/package/short-lived.sh, dst: /usr/lib/muster/short-lived, file_info: {mode: 0755}}
  - {src: contrib/package/ping.conf, dst: /usr/lib/sysctl.d/50-muster.conf, file_info: {mode: 0644}}
  # Only the group muster may read it, because it may hold keys. postinstall.sh creates the group.
  - {dst: /etc/muster.d, type: dir, file_info: {mode: 0750}}
  - {src: contrib/package/muster.json, dst: /etc/muster.d/muster.json, type: "config|noreplace", file_info: {mode: 0640}}
  - {src: "${OUT}/muster.1.gz", dst: /usr/share/man/man1/muster.1.gz, expand: true, file_info: {mode: 0644}}
  - {src: "${OUT}/bash", dst: /usr/share/bash-completion/completions/muster, expand: true, file_info: {mode: 0644}}
  - {src: "${OUT}/fish", dst: /usr/share/fish/vendor_completions.d/muster.fish, expand: true, file_info: {mode: 0644}}
  - {src: "${OUT}/zsh", dst: /usr/share/zsh/vendor-completions/_muster, packager: deb, expand: true, file_info: {mode: 0644}}
  - {src: "${OUT}/zsh", dst: /usr/share/zsh/site-functions/_muster, packager: rpm, expand: true, file_info: {mode: 0644}}
  - {src: contrib/package/service.json, dst: /usr/share/muster/service.json, file_info: {mode: 0644}}
  - {src: contrib/schema/muster.schema.json, dst: /usr/share/muster/muster.schema.json, file_info: {mode: 0644}}
  # Listed because rpm only removes directories that the package owns.
  - {dst: /usr/lib/muster, type: dir, file_info: {mode: 0755}}
  - {dst: /usr/share/muster, type: dir, file_info: {mode: 0755}}
  - {src: LICENSE, dst: /usr/share/doc/muster/copyright, file_info: {mode: 0644}}
  - {src: "${OUT}/doc", dst: /usr/share/doc/muster, type: tree, expand: true}
  # muster.json names this path. A change to that file would make dpkg stop and ask on every host that has edited it.
  - {src: reference/configuration.md, dst: /usr/share/doc/muster/configuration.md, type: symlink}
scripts:
  postinstall: contrib/package/postinstall.sh
  preremove: contrib/package/preremove.sh
  postremove: contrib/package/postremove.sh
rpm:
  buildhost: localhost # the default is this machine's name, which would make each build differ
overrides:
  deb:
    depends: [passwd]
    recommends: [ca-certificates]
  rpm:
    depends: [shadow-utils]
