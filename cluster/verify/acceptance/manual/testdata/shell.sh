# The shell of a machine. For each line of its input, it runs /lab/script and prints an exit code.
export HOME=/root PATH=/lab/bin:/usr/local/bin:/usr/sbin:/usr/bin:$GOROOT/bin TZ=UTC
# The compiler's settings are those of .ci/run, so that the build cache has the packages already.
export GOPROXY=off GOTOOLCHAIN=local GOFLAGS='-buildvcs=false -trimpath' CGO_ENABLED=0
set -o physical
cd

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

# ssh root@HOST COMMAND runs a command on another machine, in a shell without the variables of the page. The machine
# admin is also the application host and the Prometheus server.
ssh() {
	local host=${1#root@} request
	case $host in app1 | monitor) host=admin ;; esac
	[ -p "/lab/homes/$host.ssh" ] || { echo "ssh: $host is not running" >&2 && return 255; }
	request=$(mktemp -d /lab/homes/ssh-XXXXXX) && mkfifo "$request/status" || return
	echo "${*:2}" >"$request/command"
	cat >"$request/input"
	echo "$request" >"/lab/homes/$host.ssh"
	set -- "$(cat "$request/status")"
	cat "$request/output"
	return "$1"
}

serve_ssh() {
	while read -r request; do
		(source "$request/command") <"$request/input" >"$request/output" 2>&1
		echo $? >"$request/status"
	done
}

# create_ca creates a certificate authority as the manual of version 0.14.0 did.
create_ca() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 \
		-subj /CN=foxtail-ca -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt
}

# forget_node NAME deletes a node from the generated directory, as docs/operate/cluster.md says.
forget_node() {
	python3 - "$1" <<-'END' && rm -r "prod/nodes/$1" && foxtail init prod
		import json, pathlib, sys
		file = pathlib.Path("prod/init.json")
		spec = json.loads(file.read_text())
		spec["nodes"] = [node for node in spec["nodes"] if node["name"] != sys.argv[1]]
		file.write_text(json.dumps(spec))
	END
}

# install_service installs the unit and its configuration, as docs/operate/systemd.md does. It also stands in
# for the administrator of the file server, who gives /backup to the new user.
install_service() {
	useradd --system --user-group foxtail &&
		chown foxtail /backup &&
		install -m 640 -g foxtail "$REPO/cluster/deploy/foxtail.conf" /etc/foxtail.conf &&
		install -m 644 "$REPO/cluster/deploy/foxtail.service" /etc/systemd/system/ &&
		systemctl daemon-reload
}

# mount_disk [DEVICE DIRECTORY] mounts an empty file system, by default at the data directory. Like a new ext4 volume,
# it belongs to root.
mount_disk() {
	local directory=${2:-/var/lib/foxtail}
	mkdir -p "$directory" &&
		mount -t tmpfs -o mode=755 "${1:-/dev/sda}" "$directory" &&
		mkdir -m 700 "$directory/lost+found"
}

# greet VALUE writes the key that the verifications read.
greet() {
	foxtail cli -e -h fox1 SET greeting "$1"
}

# is_archived VALUE succeeds once the archive has that greeting.
is_archived() {
	foxtail log /backup/fox --keys greeting | grep "$1"
}

# crash kills the node, and keeps systemd from restarting it.
crash() {
	systemctl kill --signal KILL foxtail && systemctl stop foxtail
}

# lose_disk kills the node, and deletes its data.
lose_disk() {
	crash && rm -r /var/lib/foxtail/*
}

# snapshot_disk copies the data directory at one instant, because the node is paused meanwhile.
snapshot_disk() {
	systemctl kill --signal STOP foxtail &&
		await is_paused &&
		cp -a /var/lib/foxtail /mnt/snapshot &&
		systemctl kill --signal CONT foxtail
}

is_paused() {
	! grep -h ^State: /proc/"$(systemctl show -P MainPID foxtail)"/task/*/status | grep -v stopped
}

# restore_disk replaces the data disk by the copy of snapshot_disk.
restore_disk() {
	umount /var/lib/foxtail && mount --bind /mnt/snapshot /var/lib/foxtail
}

# corrupt_log changes a byte in the middle of the node's log, and starts the node again.
corrupt_log() {
	for value in 'corrupt me 1' 'corrupt me 2' 'corrupt me 3' hello; do
		foxtail cli -e SET greeting "$value" || return
	done
	systemctl stop foxtail &&
		grep -rl 'corrupt me 1' /var/lib/foxtail | xargs sed -i 's/corrupt me 1/corrupt me 9/' &&
		systemctl start --no-block foxtail
}

# turn_default_off and use_join_user follow the hardening checklist of version 0.7.0.
turn_default_off() {
	foxtail cli -e -h fox1 ACL SETUSER node on '>join-secret' '+foxtail|found' '+foxtail|join' +ping &&
		foxtail cli -e -h fox1 ACL SETUSER default off resetpass +@all
}

use_join_user() {
	sed -i 's/^requirepass .*/join-user node\njoin-password join-secret/' /etc/foxtail.conf &&
		systemctl restart foxtail
}

# change_address OLD NEW gives the machine another IP address.
change_address() {
	ip address delete "$1/24" dev eth0 && ip address add "$2/24" dev eth0
}

# start_without_tls starts a node of a cluster that has only requirepass.
start_without_tls() {
	printf '%s\n' "node-name $(hostname -s)" 'bind 0.0.0.0' 'requirepass node-secret' \
		'join fox1:6379,fox2:6379,fox3:6379' >/etc/foxtail.conf &&
		systemctl enable --now foxtail
}

# keep_session opens a connection of the user default at fox1 that stays open after the user has lost its permissions.
keep_session() {
	REDISCLI_AUTH=node-secret foxtail cli -h fox1 --user default MONITOR >/lab/session &
	await grep OK /lab/session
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

# start_redis FLAG... starts the other side of a migration.
start_redis() {
	redis-server --daemonize yes --requirepass redis-secret "$@" && await redis-cli -e -a redis-secret PING
}

# run_sidekiq_job enqueues a job, and waits until a worker has run it. Both use sidekiq.rb of docs/develop/queues.md.
run_sidekiq_job() {
	cat >job.rb <<-'END'
		require "sidekiq"
		require_relative "sidekiq"

		class Greeting
		  include Sidekiq::Worker

		  def perform(text) = File.write("greeting", text)
		end
	END
	sidekiq -r ./job.rb >>/lab/background.log 2>&1 &
	ruby -r ./job.rb -e 'Greeting.perform_async("hello")' && await grep -s hello greeting
}

# outgrow_one_shard spreads more data over two shards than maxmemory admits on one, and sets AT to the time of that
# state. It then deletes the data, and waits until the archive covers AT.
outgrow_one_shard() {
	foxtail cli -e FOXTAIL BALANCE CUT && await has_no_moves || return
	# These commands are refused if the data is on that shard already.
	printf 'FOXTAIL MOVE %s\n' 'SLOTS 0-8191 TO 1' 'SLOTS 8192-16383 TO 2' 'DB 3 TO 2' | foxtail cli
	await has_no_moves &&
		foxtail cli -e CONFIG SET maxmemory 8mb &&
		printf 'SETRANGE key:%s 100000 x\n' {1..100} | foxtail cli >/dev/null &&
		AT=$(date '+%F %T.%3N') &&
		foxtail cli -e FLUSHALL &&
		await foxtail restore /backup/fox --at "$AT" --dir unused --dry-run
}

has_two_shards() {
	foxtail status | grep 'shard 1.*3 of 3 up.*shard 2.*3 of 3 up'
}

has_no_moves() {
	! foxtail cli FOXTAIL SHARDS | grep -q 'from shard'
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
	await foxtail status fox1
}

# After an omitted step, a node may never become ready. The operator then interrupts systemctl, and reads on.
systemctl() {
	if [ -e /lab/homes/step-omitted ]; then
		timeout 10 systemctl "$@"
	else
		command systemctl "$@"
	fi
}

mkfifo "/lab/homes/$(hostname -s).ssh"
(serve_ssh <>"/lab/homes/$(hostname -s).ssh" &>/dev/null &)

while read -r _; do
	lab_status=0
	rm -f /lab/output # a process that an earlier block left running keeps the old file
	trap 'lab_status=$?' ERR
	source /lab/script >/lab/output 2>&1 </dev/null
	trap - ERR
	echo $lab_status
done
