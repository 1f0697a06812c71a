#!/bin/sh
# Runs after the package is installed or upgraded. A running node keeps the old version, so that
# the operator can do a rolling restart.
set -e
if ! getent passwd foxtail >/dev/null; then
	useradd --system --user-group --home-dir /var/lib/foxtail --no-create-home --shell /usr/sbin/nologin foxtail
fi
chgrp foxtail /etc/foxtail.conf
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
