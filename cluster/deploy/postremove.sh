#!/bin/sh
# After the package has gone, systemd forgets the unit. The user stays, as the data does.
set -e
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
