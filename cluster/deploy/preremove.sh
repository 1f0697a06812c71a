#!/bin/sh
# Before the package goes: "remove" (Debian) or 0 (RPM). An upgrade keeps the node running.
# The data in /var/lib/foxtail stays.
set -e
if [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
	systemctl disable --now foxtail
fi
