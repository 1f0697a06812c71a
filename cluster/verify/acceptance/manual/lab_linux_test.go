package manual

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/internal/machine"
)

// addresses maps the host names that the manual's examples can use to their IP addresses in the test network.
var addresses = map[string]string{
	"admin": "10.0.0.100", "redis1": "10.0.0.11",
	"fox1": "10.0.0.1", "fox2": "10.0.0.2", "fox3": "10.0.0.3",
	"fox4": "10.0.0.4", "fox5": "10.0.0.5", "fox6": "10.0.0.6",
	"dr1": "10.0.0.21", "dr2": "10.0.0.22", "dr3": "10.0.0.23",
}

// lab is a set of simulated machines, connected by a network bridge, on which the code blocks of one page of the manual
// run. A machine boots when a block first needs it.
type lab struct {
	t        *testing.T
	dir      string   // contains the machines' home directories and their shared files
	env      []string // the environment of testdata/prepare.sh and of the shells
	shells   map[string]*shell
	hasRunGo bool
}

func newLab(t *testing.T) *lab {
	l := &lab{t: t, dir: t.TempDir(), shells: map[string]*shell{}}
	repo, err := filepath.Abs(module)
	must(t, err)
	l.env = []string{"REPO=" + repo}
	names := []string{"GOROOT", "GOCACHE", "GOMODCACHE"}
	for i, value := range strings.Split(l.run(exec.Command("go", append([]string{"env"}, names...)...)), "\n") {
		l.env = append(l.env, names[i]+"="+value)
	}
	hosts := "127.0.0.1 localhost\n"
	for host, address := range addresses {
		hosts += address + " " + host + "\n"
		must(t, os.MkdirAll(filepath.Join(l.dir, "homes", host), 0o755))
	}
	must(t, os.WriteFile(filepath.Join(l.dir, "hosts"), []byte(hosts), 0o644))
	l.run(exec.Command("sh", "-ec", "ip link add lab type bridge; ip link set lab up"))
	return l
}

func (l *lab) run(cmd *exec.Cmd) string {
	l.t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		l.t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// shell returns the shell of a machine, and boots the machine first if necessary.
func (l *lab) shell(host string) *shell {
	if s := l.shells[host]; s != nil {
		return s
	}
	if addresses[host] == "" {
		l.t.Fatalf("there is no machine %q: see doc.go", host)
	}
	testdata, err := filepath.Abs("testdata")
	must(l.t, err)
	m := machine.Boot(l.t, machine.Options{
		HasOwnNetwork: true,
		Prepare:       `. "$TESTDATA/prepare.sh"`,
		Env:           append([]string{"TESTDATA=" + testdata, "LAB=" + l.dir, "HOST=" + host}, l.env...),
	})
	l.run(exec.Command("sh", "-ec", fmt.Sprintf(
		"ip link add %s type veth peer name eth0 netns %s; ip link set %[1]s master lab up", host, m.PID)))
	l.run(m.Command("ip link set lo up; ip address add " + addresses[host] + "/24 dev eth0; ip link set eth0 up"))
	l.shells[host] = l.startShell(host, m)
	return l.shells[host]
}

// shell is a bash process on one machine. Each line on its input makes it run the file "script" in its directory (see
// testdata/shell.sh).
type shell struct {
	lab      *lab
	host     string
	dir      string // the directory that the machine sees as /lab
	input    *os.File
	statuses *os.File
	lines    *bufio.Reader // reads from statuses
}

func (l *lab) startShell(host string, m *machine.Machine) *shell {
	theirInput, input, err := os.Pipe()
	must(l.t, err)
	statuses, theirStatuses, err := os.Pipe()
	must(l.t, err)
	cmd := m.Command("exec bash /lab/shell.sh")
	cmd.Env = append(cmd.Env, l.env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirInput, theirStatuses, os.Stderr
	must(l.t, cmd.Start())
	must(l.t, theirInput.Close())
	must(l.t, theirStatuses.Close())
	s := &shell{l, host, "/proc/" + m.PID + "/root/lab/", input, statuses, bufio.NewReader(statuses)}
	l.t.Cleanup(func() {
		if log, err := os.ReadFile(s.dir + "background.log"); err == nil && l.t.Failed() {
			l.t.Logf("the output of background blocks on %s:\n%s", host, log)
		}
	})
	return s
}

// start makes the shell run a script.
func (s *shell) start(script string) {
	s.lab.hasRunGo = s.lab.hasRunGo || strings.Contains(script, "go run")
	must(s.lab.t, os.WriteFile(s.dir+"script", []byte(script), 0o644))
	_, err := s.input.WriteString("\n")
	must(s.lab.t, err)
}

// wait returns the script's output, and the exit code of the last command that failed, or "0".
func (s *shell) wait(place string) (output, status string) {
	t := s.lab.t
	must(t, s.statuses.SetReadDeadline(time.Now().Add(stepTimeMax)))
	status, errStatus := s.lines.ReadString('\n')
	out, err := os.ReadFile(s.dir + "output")
	must(t, err)
	if errStatus != nil {
		t.Fatalf("%s on %s: the shell has not finished the block: %v\n%s", place, s.host, errStatus, out)
	}
	return string(out), strings.TrimSpace(status)
}
