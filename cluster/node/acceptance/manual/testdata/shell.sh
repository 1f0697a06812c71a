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

# start_node [LINE...] starts the service with the configuration of docs/operate/cluster.md, and further lines.
start_node() {
	install_service &&
		printf '%s\n' 'bind 0.0.0.0' 'requirepass change-me' 'join fox1:6379,fox2:6379,fox3:6379' 'save ""' \
			'http-port 9121' "node-name $(hostname -s)" "$@" >/etc/foxtail.conf &&
		systemctl start foxtail &&
		export REDISCLI_AUTH=change-me
}

# await COMMAND... repeats a command until it succeeds, for 30 seconds at most.
await() {
	local end=$((SECONDS + 30))
	until "$@"; do
		[ $SECONDS -lt $end ] || return 1
		sleep 0.05
	done
}

# await_cluster logs in to the nodes of start_node, and waits until the cluster is healthy.
await_cluster() {
	export REDISCLI_AUTH=change-me
	await foxtail status fox1
}

while read -r _; do
	lab_status=0
	rm -f /lab/output # a process that an earlier block left running keeps the old file
	trap 'lab_status=$?' ERR
	source /lab/script >/lab/output 2>&1 </dev/null
	trap - ERR
	echo $lab_status
done
