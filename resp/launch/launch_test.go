package launch

import (
	"strings"
	"testing"
	"testing/fstest"
)

func TestCommandsFitTheInstallation(t *testing.T) {
	const (
		service  = "0::/system.slice/foxtail.service\n"
		terminal = "0::/user.slice/user-1000.slice/user@1000.service/app.slice/gnome-terminal-server.service\n"
		ps       = "ps ax | grep '[f]oxtail'"
	)
	id := strings.Repeat("0123456789abcdef", 4)
	for name, c := range map[string]struct {
		pid, ppid int
		args, env string
		files     map[string]string
		want      [4]string // the commands to start, restart and inspect the node, and to show its log
	}{
		"service": {70, 1, "foxtail /etc/f.conf", "SYSTEMD_EXEC_PID=70", map[string]string{"proc/self/cgroup": service},
			[4]string{"systemctl start foxtail", "systemctl restart foxtail", "systemctl status foxtail",
				"journalctl -n 20 -u foxtail"}},
		"old systemd": {70, 1, "foxtail", "INVOCATION_ID=1",
			map[string]string{"proc/self/cgroup": "2:cpu:/\n1:name=systemd:/system.slice/db@2.service\n"},
			[4]string{"systemctl start db@2", "systemctl restart db@2", "systemctl status db@2",
				"journalctl -n 20 -u db@2"}},
		"of a user": {70, 9, "foxtail", "SYSTEMD_EXEC_PID=70",
			map[string]string{"proc/self/cgroup": "0::/user.slice/user@1000.service/app.slice/f.service\n"},
			[4]string{"systemctl --user start f", "systemctl --user restart f", "systemctl --user status f",
				"journalctl --user -n 20 -u f"}},
		"terminal": {70, 9, "./foxtail refill --port 7", "SYSTEMD_EXEC_PID=8 INVOCATION_ID=1 FOXTAIL_BIND=*",
			map[string]string{"proc/self/cgroup": terminal},
			[4]string{"cd '/my home' && FOXTAIL_BIND='*' '/my home/foxtail' --port 7", "", ps}},
		"shell in a container": {70, 1, "foxtail --dir /d", "",
			map[string]string{".dockerenv": "", "proc/1/cmdline": "bash"}, [4]string{"foxtail --dir /d", "", ps}},
		"relative file": {70, 9, "foxtail f.conf --dir /d", "", map[string]string{"my home/f.conf": ""},
			[4]string{"cd '/my home' && foxtail f.conf --dir /d", "", ps}},
		"docker": {1, 0, "/foxtail", "", map[string]string{".dockerenv": "",
			"proc/self/mountinfo": "1 2 8:1 /var/lib/docker/containers/" + id + "/hostname /etc/hostname rw"},
			[4]string{"docker start 0123456789ab", "docker restart 0123456789ab", "docker ps --all",
				"docker logs --tail 20 0123456789ab"}},
		"podman with init": {2, 1, "/foxtail", "",
			map[string]string{"run/.containerenv": "", "proc/1/cmdline": "/run/podman-init\x00--\x00/foxtail"},
			[4]string{"", "", "podman ps --all"}},
		"pod": {1, 0, "/foxtail", "KUBERNETES_SERVICE_HOST=k",
			map[string]string{"etc/resolv.conf": "search shop.svc.cluster.local svc.cluster.local\n"},
			[4]string{"", "kubectl -n shop delete pod fox-1", "kubectl -n shop describe pod fox-1",
				"kubectl -n shop logs --tail 20 fox-1"}},
		"another engine": {1, 0, "/foxtail", "", nil, [4]string{}},
	} {
		root := fstest.MapFS{}
		for name, text := range c.files {
			root[name] = &fstest.MapFile{Data: []byte(text)}
		}
		p := process{root, strings.Fields(c.args), strings.Fields(c.env), c.pid, c.ppid, "/my home", "fox-1", "fox"}
		l := Parse(p.detect("data").String())
		if got := [4]string{l.Start(), l.Restart(), l.Look(), l.Log()}; got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := l.OnDir("recover"); name == "service" && got != "runuser -u fox -- foxtail recover '/my home/data'" {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

func TestControlCommandReachesTheSocket(t *testing.T) {
	t.Setenv("FOXTAIL_CONTROL_SOCKET", "/tmp/s")
	for _, c := range []struct {
		launch       Launch
		socket, want string
	}{
		{Launch{By: Systemd, Name: "foxtail", Program: "foxtail"}, ServiceSocket, "foxtail control refill"},
		{Launch{By: Hand, Program: "/bin/f"}, "/tmp/s", "/bin/f control --socket /tmp/s refill"},
		{Launch{By: Docker, Name: "c0ffee"}, "/tmp/s", "docker exec c0ffee foxtail control refill"},
		{Launch{By: Podman, Name: "c0ffee"}, "/my s", "podman exec c0ffee foxtail control --socket '/my s' refill"},
		{Launch{By: Container}, "/tmp/s", "foxtail control refill"},
		{Launch{By: Kubernetes, Name: "fox-1", Namespace: "shop"}, "/tmp/s",
			"kubectl -n shop exec fox-1 -- foxtail control refill"},
	} {
		if got := c.launch.ControlCommand("refill"); got != "" {
			t.Errorf("without a socket, the command is %q", got)
		}
		c.launch.SetControl(c.socket, true)
		if got := Parse(c.launch.String()).ControlCommand("refill"); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestSecretsAreOmittedFromCommandLine(t *testing.T) {
	for _, args := range [][]string{
		{"--requirepass", "sesame"}, {"--REQUIREPASS", "--sesame"}, {"--requirepass=sesame"}, {"--requirepass sesame"},
		{"--masterauth", "open", "sesame"}, {"--primaryauth", "sesame"}, {"--tls-key-file-pass", "sesame"},
		{"--rename-command", "CONFIG", "sesame"}, {"--user", "ann", "on", ">sesame"},
		{"--archive", "s3://a:sesame@b/c"}, {"--join-password", "sesame"}, {"--hash-seed", "sesame"},
	} {
		p := process{root: fstest.MapFS{}, args: append(append([]string{"foxtail"}, args...), "--port", "7"),
			env: []string{"FOXTAIL_REQUIREPASS=sesame", "FOXTAIL_JOIN_PASSWORD=sesame", "OTHER=sesame"}}
		l := p.detect("/d")
		if strings.Contains(l.String(), "sesame") || !strings.HasSuffix(l.Start(), `:?}" --port 7`) {
			t.Errorf("%q: %s", args, l)
		}
	}
}

func TestQuote(t *testing.T) {
	for text, want := range map[string]string{"": "''", "a/b:1": "a/b:1", "it's $x": `'it'\''s $x'`, "a\n": `$'a\x0a'`} {
		if got := Quote(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestEachUserFlagGetsAVariableOfItsOwn(t *testing.T) {
	got := strings.Join(withoutSecrets([]string{"--user", "ann", ">sesame", "--user bob >sesame", "--port", "1"}), " ")
	if want := `--user "${USER_LINE_1:?}" --user "${USER_LINE_2:?}" --port 1`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestWithFlagReplacesEveryFormOfTheFlag(t *testing.T) {
	l := Launch{By: Hand, Program: "foxtail", Args: []string{
		"f.conf", "--join", "a:1", "b:1", "--join-user", "u", "--JOIN=c:1", "'--join d:1'", "--port", "7",
	}}
	const want = "foxtail f.conf --join-user u --port 7 --join '[::1]:1'"
	if got := l.WithFlag("join", "[::1]:1").Start(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
