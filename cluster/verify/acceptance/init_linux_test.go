package acceptance

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// generatedSite is a workstation with a directory of foxtail init, and one directory for the /etc of each machine. The
// machines have different loopback addresses, and the same ports.
type generatedSite struct {
	*workstation
	port, busPort, httpPort int
}

// generatedDir is the name of the generated directory, which a shell must take for text.
const generatedDir = `my prod's $(exit 1); "x"`

// localSSH stands in for ssh. It unpacks into machines/HOST/etc, and leaves systemctl to the test.
const localSSH = `ssh() {
	mkdir -p "machines/${1#root@}"/etc/{haproxy,prometheus} && cd "machines/${1#root@}" || return
	systemctl() { :; }
	eval "${2/tar -C \/etc/tar --no-same-owner -C etc}"
}
`

func newGeneratedSite(t *testing.T) *generatedSite {
	s := &generatedSite{
		workstation: newWorkstation(t),
		port:        harness.FreePort(t), busPort: harness.FreePort(t), httpPort: harness.FreePort(t),
	}
	s.environ = append(s.environ, "D="+generatedDir, "PROMETHEUS=monitor", "APP=app")
	s.save("more.conf", fmt.Sprintf("tls-port %d\ncluster-port %d\nhttp-port %d\nmaxmemory 64mb\n",
		s.port, s.busPort, s.httpPort))
	return s
}

// copyAsPrinted runs the commands in the output of foxtail init that copy files to machines.
func (s *generatedSite) copyAsPrinted(out string) {
	s.t.Helper()
	s.run(localSSH + strings.Join(regexp.MustCompile(`(?m)^ +tar .*`).FindAllString(out, -1), "\n"))
}

// launch starts a node with the files of its machine. Only /etc and the addresses to bind differ from a real machine.
func (s *generatedSite) launch(host string) *harness.Node {
	etc := "machines/" + host + "/etc/"
	s.save(etc+"local.conf", strings.NewReplacer("/etc/", s.dir+"/"+etc, "0.0.0.0", host).
		Replace(s.read(etc+"foxtail.conf")))

	n := harness.NewNode(s.t, host)
	start := n.Starter
	n.Starter = func(cmd *exec.Cmd) error {
		cmd.Args = []string{cmd.Path, s.dir + "/" + etc + "local.conf", "--dir", n.Dir}
		return start(cmd)
	}
	n.Launch()
	return n
}

// await repeats a script until it succeeds and prints the wanted text.
func (s *generatedSite) await(script, want string) {
	s.t.Helper()
	within(s.t, harness.WaitMax, script, func() error {
		if out, code := s.try(script); code != 0 || !strings.Contains(out, want) {
			return errors.New(out)
		}
		return nil
	})
}

// awaitHealth waits for a healthy status with three voters and without a notice.
func (s *generatedSite) awaitHealth() {
	s.t.Helper()
	within(s.t, harness.WaitMax, "a healthy status", func() error {
		out, code := s.try(`foxtail status --profile "$D/admin.profile"`)
		if code != 0 || !strings.Contains(out, "3 of 3 up") || strings.Contains(out, "•") {
			return errors.New(out)
		}
		return nil
	})
}

// presentedCertificate returns the certificate that a node shows to a client which trusts the generated CA.
func (s *generatedSite) presentedCertificate(host string) *x509.Certificate {
	s.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.read(generatedDir + "/ca.crt")))
	conn, err := tls.Dial("tcp", host+":"+strconv.Itoa(s.port), &tls.Config{RootCAs: roots})
	if err != nil {
		s.t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0]
}

func TestGeneratedClusterStartsGrowsAndRenews(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	s := newGeneratedSite(t)
	s.need("redis-cli")
	s.copyAsPrinted(s.run(`mkdir archive
		foxtail init "$D" fox1=127.0.0.11 fox2=127.0.0.12 fox3=127.0.0.13 --archive "$PWD/archive" --config more.conf`))
	s.expect(`foxtail init "$D" --create-users --timeout 100ms`, 1, "not ready within 100ms", "127.0.0.13:")

	nodes := map[string]*harness.Node{}
	for _, host := range []string{"127.0.0.11", "127.0.0.12", "127.0.0.13"} {
		nodes[host] = s.launch(host)
	}
	s.expect(`foxtail init "$D" --create-users`, 0,
		"created   user admin\ncreated   user prometheus\nupdated   user default\n")
	out := s.expect(`foxtail init "$D" --create-users`, 0,
		"unchanged user admin\nunchanged user prometheus\nunchanged user default\n")
	s.run(regexp.MustCompile(`export .*`).FindString(out) + `; cd /; test -f "$FOXTAILCLI_PROFILE"`)
	s.awaitHealth()

	s.environ = append(s.environ, "FOXTAILCLI_PROFILE="+generatedDir+"/admin.profile")
	s.expect(`foxtail cli -h 127.0.0.12 SET greeting hello`, 0, "OK")
	s.expect(`foxtail cli -h 127.0.0.13 --user default --password-file "$D/secrets/node.password" GET greeting`, 0,
		"NOPERM")
	s.expect(`foxtail cli -h 127.0.0.11 --user prometheus \
		--password-file machines/monitor/etc/prometheus/foxtail-password INFO server`, 0, "redis_version")
	s.await(`foxtail check --profile machines/127.0.0.11/etc/foxtail.profile archive`, "good")
	s.expect(`foxtail check --profile "" archive`, 2, "key")
	s.run(fmt.Sprintf(`foxtail backup --from 127.0.0.11:%d nightly`, s.port))
	s.expect(`foxtail restore nightly --dir restored; ls nightly`, 0, ".zst.age")

	// A password that differs from the cluster's is reported, and never replaces the cluster's.
	s.expect(`cp -r "$D" other; echo wrong >other/secrets/admin.password; foxtail init other --create-users`, 1,
		"the user admin cannot log in with the password in other/secrets/admin.password")

	s.copyAsPrinted(s.run(`foxtail init "$D" --add fox4=127.0.0.14`))
	nodes["127.0.0.14"] = s.launch("127.0.0.14")
	s.await(`foxtail cli -h 127.0.0.14 GET greeting`, "hello")
	s.awaitHealth()

	s.copyAsPrinted(s.run(`foxtail init "$D" --renew`))
	for host, n := range nodes {
		files := s.dir + "/machines/" + host + "/etc/foxtail-tls/"
		renewed, err := tls.LoadX509KeyPair(files+"node.crt", files+"node.key")
		if err != nil {
			t.Fatal(err)
		}
		n.Signal(syscall.SIGHUP)
		n.WaitFor("the new certificate", func() error {
			if !s.presentedCertificate(host).Equal(renewed.Leaf) {
				return errors.New("the node has its old certificate")
			}
			return nil
		})
	}

	nodes["127.0.0.11"].Kill()
	s.copyAsPrinted(s.run(`foxtail init "$D" --add fox1=127.0.0.15`))
	s.launch("127.0.0.15")
	s.await(`foxtail cli -h 127.0.0.15 GET greeting`, "hello")
	s.awaitHealth()
}

func TestHAProxyAndPrometheusAcceptTheGeneratedFiles(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	s := newGeneratedSite(t)
	s.need("haproxy", "promtool")
	s.copyAsPrinted(s.run(`foxtail init "$D" localhost b=127.0.0.12 c=::1`))
	s.expect(`promtool check config machines/monitor/etc/prometheus/prometheus.yml`, 0, "rules found")
	s.expect(`cd machines/app/etc/haproxy; sed -i "s|/etc/haproxy|$PWD|" haproxy.cfg; haproxy -c -f haproxy.cfg`, 0)
}
