package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/machine"
)

// server is a simulated machine with systemd that shares the test's network.
type server struct {
	*machine.Machine
	t *testing.T
}

func boot(t *testing.T) server { return server{machine.Boot(t, machine.Options{}), t} }

func (m server) do(script string) string {
	m.t.Helper()
	return output(m.t, m.Command(script))
}

func (m server) await(script, mention string) {
	m.t.Helper()
	succeeds(m.t, mention, func() *exec.Cmd { return m.Command(script) })
}

// put copies a file to the machine.
func (m server) put(from, to string, mode os.FileMode) {
	cmd := m.Command(fmt.Sprintf("mkdir -p %s; cat >%s; chmod %o %[2]s", filepath.Dir(to), to, mode))
	cmd.Stdin = strings.NewReader(read(m.t, from))
	output(m.t, cmd)
}

func TestUnitUnderSystemd(t *testing.T) {
	need(t, "/usr/lib/systemd/systemd", "systemd-analyze", "nsenter", "useradd", "redis-cli", "dpkg")
	if !isIsolated(t, release) {
		return
	}
	m := boot(t)
	m.put(releaseFile(t, "*.deb"), "/tmp/foxtail.deb", 0o644)
	// The machine's dpkg database is empty, so dpkg must ignore dependencies.
	m.do("touch /var/lib/dpkg/status; dpkg --force-depends -i /tmp/foxtail.deb")
	if out := m.do("systemd-analyze verify foxtail.service"); out != "" {
		t.Error(out)
	}
	m.do("systemctl enable --now foxtail; foxtail status --ready")

	t.Log("files are where the manual puts them")
	configure := func(lines string) { m.do("printf '" + lines + "' >/etc/foxtail.conf") }
	configure(`logfile /var/log/foxtail/foxtail.log\nunixsocket /run/foxtail/foxtail.sock\nunixsocketperm 777\n` +
		`pidfile /run/foxtail/foxtail.pid\narchive /backup/fox\naclfile users.acl\n`)
	m.do("install -d -o foxtail /backup/fox; install -o foxtail /dev/null /var/lib/foxtail/users.acl")
	m.do("systemctl restart foxtail; test -s /run/foxtail/foxtail.pid")
	m.await("setpriv --reuid 4711 redis-cli -s /run/foxtail/foxtail.sock SET a 1", "OK")
	m.await("redis-cli ACL SAVE", "OK")
	m.await("rm -rf /tmp/restored; foxtail restore /backup/fox --dir /tmp/restored", "")
	m.do("mv /var/log/foxtail/foxtail.log /tmp; systemctl reload foxtail")
	m.await("cat /var/log/foxtail/foxtail.log", "SIGHUP")
	if out := m.do("journalctl -q -u foxtail -p err"); out != "" {
		t.Errorf("nothing went wrong, and the journal has errors:\n%s", out)
	}

	t.Log("the directories of the system are read-only")
	for _, dir := range []string{"/etc", "/usr", "/run", "/var/lib"} {
		m.do("test -d " + dir + "; nsenter -m -t $(systemctl show -P MainPID foxtail) test ! -w " + dir)
	}

	t.Log("it starts more than five times, until its address is there")
	m.do("systemctl stop foxtail; mkdir /etc/systemd/system/foxtail.service.d")
	m.do(`printf '[Service]\nRestartSec=20ms\n' >/etc/systemd/system/foxtail.service.d/quick.conf`)
	configure(`bind 192.0.2.1\n`)
	m.do("systemctl daemon-reload; systemctl start --no-block foxtail")
	m.await("test $(systemctl show --value -p NRestarts foxtail) -gt 6", "")
	m.await("journalctl -u foxtail -p err", "192.0.2.1")
	run(t, "ip", "address", "add", "192.0.2.1/32", "dev", "lo")
	m.await("systemctl is-active foxtail", "active")
	m.await("journalctl -u foxtail -p info..info", "ready to accept connections")

	t.Log("bound to all addresses, it tells others one that they can reach")
	configure(`bind 0.0.0.0\n`)
	m.do("systemctl stop foxtail; rm -r /var/lib/foxtail; systemctl start foxtail")
	m.await("redis-cli RAFT LEADER", "192.0.2.1:6379")

	t.Log("a crash is an error")
	m.do("systemctl kill --signal ABRT foxtail")
	m.await("journalctl -u foxtail -p err", "SIGABRT")
	m.await("redis-cli PING", "PONG")

	m.do("dpkg -r foxtail")
	state := m.do("systemctl show --value -p LoadState -p ActiveState foxtail; ls /var/lib/foxtail/LOCK")
	if want := "not-found\ninactive\n/var/lib/foxtail/LOCK"; state != want {
		t.Errorf("after the removal: got %q, want %q", state, want)
	}
}
