# The packages for Debian and for Fedora and its relatives. scripts/release builds them.
name: gracchus
version: ${VERSION}
arch: ${GOARCH}
platform: linux
section: net
priority: optional
maintainer: Gracchus maintainers <maintainers@users.noreply.github.com>
homepage: https://github.com/gracchus-mq/gracchus
license: Apache-2.0
description: |-
  message broker that speaks Apache Kafka's protocol
  Gracchus is a message broker for Kafka clients. It keeps records in Kafka's log
  files and the state of the cluster in ZooKeeper, which it can run itself.

contents:
  - src: ${BUILT}/gracchus
    dst: /usr/bin/gracchus
    expand: true
    file_info: {mode: 0755}
  - src: ${BUILT}/man/*.1.gz
    dst: /usr/share/man/man1/
    expand: true
    file_info: {mode: 0644}
  - src: ${BUILT}/completion/gracchus.bash
    dst: /usr/share/bash-completion/completions/gracchus
    expand: true
    file_info: {mode: 0644}
  - src: ${BUILT}/completion/gracchus.zsh
    dst: /usr/share/zsh/vendor-completions/_gracchus
    expand: true
    file_info: {mode: 0644}
  - src: ${BUILT}/completion/gracchus.fish
    dst: /usr/share/fish/vendor_completions.d/gracchus.fish
    expand: true
    file_info: {mode: 0644}
  - src: LICENSE
    dst: /usr/share/doc/gracchus/copyright
    file_info: {mode: 0644}
  - src: scripts/packaging/gracchus.service
    dst: /usr/lib/systemd/system/gracchus.service
    file_info: {mode: 0644}
  - src: scripts/packaging/server.properties
    dst: /etc/gracchus/server.properties
    type: config|noreplace
    file_info: {mode: 0640, group: gracchus}
  - src: scripts/packaging/environment
    dst: /etc/gracchus/environment
    type: config|noreplace
    file_info: {mode: 0640, group: gracchus}
  - src: scripts/packaging/logrotate
    dst: /etc/logrotate.d/gracchus
    type: config|noreplace
    file_info: {mode: 0644}
  - dst: /etc/gracchus
    type: dir
    file_info: {mode: 0750, group: gracchus}
  - dst: /var/lib/gracchus
    type: dir
    file_info: {mode: 0750, owner: gracchus, group: gracchus}
  - dst: /var/log/gracchus
    type: dir
    file_info: {mode: 0750, owner: gracchus, group: gracchus}

overrides:
  deb:
    scripts:
      preinstall: scripts/packaging/create-user
      postinstall: scripts/packaging/deb/postinst
      preremove: scripts/packaging/deb/prerm
      postremove: scripts/packaging/deb/postrm
  rpm:
    depends: [/usr/sbin/groupadd, /usr/sbin/useradd]
    scripts:
      preinstall: scripts/packaging/create-user
      postinstall: scripts/packaging/rpm/post
      preremove: scripts/packaging/rpm/preun
      postremove: scripts/packaging/rpm/postun

deb:
  compression: gzip:6 # as for the archives and the RPM
  predepends: [passwd]
rpm:
  group: System Environment/Daemons
  buildhost: localhost
