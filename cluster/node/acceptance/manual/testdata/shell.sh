# The shell of a machine. For each line of its input, it runs /lab/script and prints an exit code.
export HOME=/root PATH=/usr/local/bin:/usr/sbin:/usr/bin:$GOROOT/bin TZ=UTC
# The compiler's settings are those of .ci/run, so that the build cache has the packages already.
export GOPROXY=off GOTOOLCHAIN=local GOFLAGS='-buildvcs=false -trimpath' CGO_ENABLED=0
set -o physical
cd

# redis-cli formats replies as on a terminal, unless the page redirects them.
redis-cli() {
	if [ /dev/fd/1 -ef /lab/output ]; then
		command redis-cli --no-raw "$@"
	else
		command redis-cli "$@"
	fi
}

# git clone of the module's address yields the source tree under test.
git() {
	if [ "$1" != clone ]; then
		command git "$@"
	elif [ "${2%.git}" = "https://$(sed -n 's/^module //p' "$REPO/go.mod")" ]; then
		ln -s "$REPO" foxtail
	else
		echo "$2 is not the address of this repository" >&2
		return 1
	fi
}

# scp FILE... [root@]HOST: copies files to the home directory of another machine.
scp() {
	local target=${*: -1}
	target=${target#root@}
	cp "${@:1:$#-1}" "/lab/homes/${target%%:*}/${target#*:}"
}

# install_service installs the unit and its configuration, as docs/operate/systemd.md does.
install_service() {
	useradd --system --user-group foxtail &&
		install -m 640 -g foxtail "$REPO/cluster/deploy/foxtail.conf" /etc/foxtail.conf &&
		install -m 644 "$REPO/cluster/deploy/foxtail.service" /etc/systemd/system/ &&
		systemctl daemon-reload
}

# mount_disk mounts an empty file system at the data directory. Like a new ext4 volume, it belongs to root.
mount_disk() {
	mkdir /var/lib/foxtail &&
		mount -t tmpfs -o mode=755 disk /var/lib/foxtail &&
		mkdir -m 700 /var/lib/foxtail/lost+found
}

# install_package NAME LINE... creates the user, the configuration directory and the unit of a Debian package, because
# a machine has only the host's programs. The lines are the unit's [Service] section.
install_package() {
	useradd --system --user-group "$1" &&
		mkdir "/etc/$1" &&
		printf '%s\n' '[Service]' "${@:2}" >"/etc/systemd/system/$1.service" &&
		systemctl daemon-reload
}

install_haproxy() {
	install_package haproxy Type=notify 'ExecStart=haproxy -Ws -f /etc/haproxy/haproxy.cfg'
}

install_prometheus() {
	install_package prometheus User=prometheus StateDirectory=prometheus \
		'ExecStart=prometheus --config.file /etc/prometheus/prometheus.yml --storage.tsdb.path /var/lib/prometheus'
}

# await COMMAND... repeats a command until it succeeds, for 30 seconds at most.
await() {
	local end=$((SECONDS + 30))
	until "$@"; do
		[ $SECONDS -lt $end ] || return 1
		sleep 0.05
	done
}

# await_cluster waits until the cluster of docs/operate/production.md is healthy.
await_cluster() {
	await foxtail status $ADMIN fox1
}

# After an omitted step, a node may never become ready. The operator then interrupts systemctl, and reads on.
systemctl() {
	if [ -e /lab/homes/step-omitted ]; then
		timeout 10 systemctl "$@"
	else
		command systemctl "$@"
	fi
}

while read -r _; do
	lab_status=0
	rm -f /lab/output # a process that an earlier block left running keeps the old file
	trap 'lab_status=$?' ERR
	source /lab/script >/lab/output 2>&1 </dev/null
	trap - ERR
	echo $lab_status
done
