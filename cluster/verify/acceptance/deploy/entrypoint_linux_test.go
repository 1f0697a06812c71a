package deploy

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
)

// enterRoot runs a command in the root directory $0, with this machine's programs. It needs a mount namespace.
const enterRoot = `for name in bin sbin lib lib64 usr dev proc; do
	[ ! -e /$name ] || { mkdir "$0/$name" && mount --rbind /$name "$0/$name"; } || exit
done
exec chroot "$0" "$@"`

// The expected users are those of the official image of Redis 8.
func TestEntrypointHonoursTheSkipVariables(t *testing.T) {
	need(t, "unshare", "setpriv", "chroot")
	probe := child.Command("unshare", "--mount", "setpriv", "--reuid", "999", "true")
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("the test needs the right to mount and to change its user: %v %s", err, out)
	}

	for variable, want := range map[string]string{
		"OTHER=1":           "user 999, owner 999",
		"SKIP_FIX_PERMS=":   "user 999, owner 999",
		"SKIP_FIX_PERMS=1":  "user 999, owner 70",
		"SKIP_DROP_PRIVS=1": "user 0, owner 70",
	} {
		root := t.TempDir()
		run(t, "install", "-d", "-m", "755", root, root+"/opt")
		run(t, "install", "-d", "-o", "70", root+"/data")
		run(t, "install", files+"docker-entrypoint.sh", root+"/opt")
		write(t, root+"/opt/redis-server", "#!/bin/sh\necho user $(id -u), owner $(stat -c %u /data)\n")
		must(t, os.Chmod(root+"/opt/redis-server", 0o755))

		got := run(t, "unshare", "--mount", "sh", "-c", enterRoot, root,
			"env", "-i", "PATH=/opt:/usr/bin:/bin", variable, "docker-entrypoint.sh", "redis-server")
		if strings.TrimSpace(got) != want {
			t.Errorf("with %s: got %q, want %q", variable, got, want)
		}
	}
}

func TestEntrypointPutsRedisArgsBetweenTheFileAndTheFlags(t *testing.T) {
	need(t, "bash")
	dir := t.TempDir()
	write(t, dir+"/redis-server", "#!/bin/sh\necho \"$@\"\n")
	must(t, os.Chmod(dir+"/redis-server", 0o755))

	for command, want := range map[string]string{
		"redis-server":                 "--bind * --extra",
		"redis-server a.conf --port 1": "a.conf --bind * --port 1 --extra",
		"refill a.conf":                "refill a.conf --bind * --extra",
		"--port 1":                     "--bind * --port 1 --extra",
	} {
		args := []string{"-i", "PATH=" + dir + ":/usr/bin:/bin", "SKIP_DROP_PRIVS=1", "REDIS_ARGS=--bind *",
			"VALKEY_EXTRA_FLAGS=--extra", "bash", files + "docker-entrypoint.sh"}
		if got := run(t, "env", append(args, strings.Fields(command)...)...); strings.TrimSpace(got) != want {
			t.Errorf("%s: the server gets %q, want %q", command, got, want)
		}
	}
}
