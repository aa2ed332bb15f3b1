# deploy/package/deb.sh sets the variables.
name: framedb
arch: ${ARCH}
platform: linux
version: ${DEB_VERSION}
version_schema: none
maintainer: FrameDB
description: |
  Keeps video frames, images and other large binary data on the node where they are needed.
section: database
priority: optional
depends:
  - redis-server (>= 5:7.0)
  - redis-sentinel (>= 5:7.0)
  - passwd
recommends:
  - ffmpeg (>= 7:5.1)
  # The second is its name on Ubuntu 22.04. MySQL provides the third, so apt does not replace MySQL with MariaDB.
  - mariadb-server-core | mariadb-server-core-10.6 | virtual-mysql-server-core
contents:
  - {src: "${BINARY}", dst: /usr/bin/framedb, expand: true, file_info: {mode: 0755}}
  - {src: deploy/package/framedb.service, dst: /lib/systemd/system/framedb.service}
  - {src: deploy/package/agent.yaml, dst: /etc/framedb/agent.yaml, type: "config|noreplace"}
  - {src: LICENSE, dst: /usr/share/doc/framedb/copyright}
scripts:
  postinstall: deploy/package/postinstall.sh
  preremove: deploy/package/preremove.sh
  postremove: deploy/package/postremove.sh
