# The .deb and the .rpm. .ci/release sets the variables.
name: foxtail
arch: ${ARCH}
version: ${VERSION}
section: database
maintainer: The Foxtail authors <foxtail@users.noreply.github.com>
description: |
  Distributed key-value database that speaks the Redis protocol.
  It replicates every write with Raft, and never loses one that it has acknowledged.
homepage: https://github.com/laurocaetano/foxtail
license: MIT
# For useradd, and for the certificate authorities for S3 over HTTPS.
overrides:
  deb: {depends: [passwd, ca-certificates]}
  rpm: {depends: [shadow-utils, ca-certificates]}
contents:
  - src: dist/build/out/${ARCH}/foxtail
    dst: /usr/bin/foxtail
    file_info: {mode: 0755}
    expand: true
  - src: cluster/deploy/foxtail.service
    dst: /usr/lib/systemd/system/foxtail.service
  - src: cluster/deploy/foxtail.conf
    dst: /etc/foxtail.conf
    type: config|noreplace
    file_info: {mode: 0640} # it may have a password; postinstall gives it to the group
  - src: LICENSE
    dst: /usr/share/doc/foxtail/copyright
  - src: dist/THIRD-PARTY.txt
    dst: /usr/share/doc/foxtail/THIRD-PARTY.txt
scripts:
  postinstall: cluster/deploy/postinstall.sh
  preremove: cluster/deploy/preremove.sh
  postremove: cluster/deploy/postremove.sh
