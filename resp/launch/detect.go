package launch

import (
	"cmp"
	"io/fs"
	"os"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/config"
)

// process holds the properties of the running process that Detect examines.
type process struct {
	root       fs.FS
	args, env  []string
	pid, ppid  int
	cwd        string
	host, user string
}

// Detect returns how this process was started. The argument dir is the node's data directory. Details that the system
// does not provide stay empty.
func Detect(dir string) Launch {
	p := process{root: os.DirFS("/"), args: os.Args, env: os.Environ(), pid: os.Getpid(), ppid: os.Getppid()}
	p.cwd, _ = os.Getwd()
	p.host, _ = os.Hostname()
	if u, err := user.Current(); err == nil && u.Uid != "0" {
		p.user = u.Username
	}
	return p.detect(dir)
}

// detect describes how the process was started: in a container, by systemd or by hand. dir is the data directory.
func (p *process) detect(dir string) (l Launch) {
	if p.ownsContainer() {
		return p.container()
	}

	l.By = Hand
	if unit, ofUser := p.unit(); ofUser {
		l.By = UserSystemd
		l.Name = unit
	} else if unit != "" {
		l.By = Systemd
		l.Name = unit
		l.User = p.user
	}

	l.Program = Quote(p.args[0])
	l.Dir = Quote(p.absolute(dir))
	if strings.Contains(p.args[0], "/") {
		l.Program = Quote(p.absolute(p.args[0]))
	}

	args := p.args[1:]
	if len(args) > 0 && (args[0] == "serve" || args[0] == "refill") {
		args = args[1:]
	}
	l.Args = withoutSecrets(args)
	l.Env = p.directives()

	// The working directory is recorded only if the data directory or another file may be relative to it.
	i := slices.Index(args, "--dir") + 1
	hasOwnDir := i > 0 && i < len(args) && filepath.IsAbs(args[i])
	if !hasOwnDir || slices.ContainsFunc(slices.Concat(args, l.Env), p.isRelativeFile) {
		l.Cwd = Quote(p.cwd)
	}
	return l
}

// SetControl records that this process listens on a control socket, and whether it has await-refill.
func (l *Launch) SetControl(socket string, awaitsRefill bool) {
	found := ServiceSocket
	if l.IsContainer() { // a command that runs in a container gets the variables of the container
		found = cmp.Or(os.Getenv("FOXTAIL_CONTROL_SOCKET"), found)
	}
	if absolute, err := filepath.Abs(socket); err == nil {
		socket = absolute
	}
	l.Control = "control"
	if socket != found {
		l.Control += " --socket " + Quote(socket)
	}
	l.AwaitsRefill = awaitsRefill
}

func (p *process) absolute(name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(p.cwd, name)
}

// isRelativeFile reports whether an argument, or what follows its =, names a file from the working directory.
func (p *process) isRelativeFile(arg string) bool {
	name := arg[strings.Index(arg, "=")+1:]
	return name != "" && !filepath.IsAbs(name) && p.has(strings.TrimPrefix(p.absolute(name), "/"))
}

func (p *process) has(name string) bool {
	_, err := fs.Stat(p.root, name)
	return err == nil
}

// read returns the contents of a file, or "" if the file cannot be read.
func (p *process) read(name string) string {
	text, _ := fs.ReadFile(p.root, name)
	return string(text)
}

func (p *process) getenv(name string) string {
	for _, pair := range p.env {
		if value, ok := strings.CutPrefix(pair, name+"="); ok {
			return value
		}
	}
	return ""
}

// ownsContainer reports whether this process is the main process of a container, as opposed to a process started from
// a shell inside it.
func (p *process) ownsContainer() bool {
	return p.pid == 1 || p.ppid == 1 && strings.Contains(p.read("proc/1/cmdline"), p.args[0])
}

var (
	containerID = regexp.MustCompile(`containers/([0-9a-f]{12})[0-9a-f]{52}/(userdata/)?hostname`)
	namespace   = regexp.MustCompile(`(?m)^search\s+([\w-]+)\.svc\.`)
)

func (p *process) container() Launch {
	find := func(pattern *regexp.Regexp, file string) string {
		if m := pattern.FindStringSubmatch(p.read(file)); m != nil {
			return m[1]
		}
		return ""
	}
	id := find(containerID, "proc/self/mountinfo")
	switch {
	case p.getenv("KUBERNETES_SERVICE_HOST") != "":
		return Launch{By: Kubernetes, Name: p.host, Namespace: find(namespace, "etc/resolv.conf")}
	case p.has("run/.containerenv"):
		return Launch{By: Podman, Name: id}
	case p.has(".dockerenv"):
		return Launch{By: Docker, Name: id}
	}
	return Launch{By: Container}
}

// unit returns the systemd service that runs this process, and whether it is a user service. The name is empty unless
// systemd started the process directly, because terminals and cron jobs also run inside services and inherit their
// variables.
func (p *process) unit() (name string, ofUser bool) {
	if !p.isStartedBySystemd() {
		return "", false
	}

	for line := range strings.Lines(p.read("proc/self/cgroup")) {
		above, last := path.Split(strings.TrimSpace(line))
		if name, ok := strings.CutSuffix(last, ".service"); ok && !strings.HasPrefix(name, "user@") {
			return name, strings.Contains(above, "/user@")
		}
	}
	return "", false
}

// isStartedBySystemd reports whether systemd has started this process directly.
func (p *process) isStartedBySystemd() bool {
	started := cmp.Or(p.getenv("SYSTEMD_EXEC_PID"), "unknown") // systemd sets this only since version 248
	if started != "unknown" {
		return started == strconv.Itoa(p.pid)
	}
	return p.ppid == 1 && p.getenv("INVOCATION_ID") != ""
}

// directives returns the FOXTAIL_* environment variables as shell assignments, with placeholders for secrets.
func (p *process) directives() (words []string) {
	for _, pair := range p.env {
		name, value, _ := strings.Cut(pair, "=")
		if directive, ok := strings.CutPrefix(name, "FOXTAIL_"); ok {
			word := Quote(value)
			if isSecret(directive) || urlLogin.MatchString(value) {
				word = variable(directive)
			}
			words = append(words, name+"="+word)
		}
	}
	return words
}

var (
	// looksSecret matches the names of directives that may hold secrets, including user, rename-command and unknown
	// directives that end in "pass" or "auth".
	looksSecret = regexp.MustCompile(`(?i)(pass|auth|^user|^rename.command)$`).MatchString
	urlLogin    = regexp.MustCompile(`://\S*@`)
	flagName    = regexp.MustCompile(`^--([\w-]+)([= ]|$)`)
)

// isSecret reports whether the value of a flag or variable must not be shown.
func isSecret(name string) bool {
	return config.IsSecret(strings.ReplaceAll(name, "_", "-")) || looksSecret(name)
}

// variable returns a shell placeholder for a directive's secret value, such as "${REQUIREPASS:?}". The shell refuses
// to run the command unless the variable is set.
func variable(directive string) string {
	return `"${` + strings.ToUpper(strings.ReplaceAll(directive, "-", "_")) + `:?}"`
}

// withoutSecrets returns arguments as words for a shell, with variables in the place of secrets.
func withoutSecrets(args []string) (words []string) {
	users := 0
	for len(args) > 0 {
		// Each iteration consumes n words: a flag, whose name is m[1], and its values.
		m := flagName.FindStringSubmatch(args[0])
		n := 1
		expectsSecret := m != nil && m[2] == "" && isSecret(m[1])
		if expectsSecret && len(args) > 1 {
			n++ // a password may look like a flag
		}
		for n < len(args) && !strings.HasPrefix(args[n], "--") {
			n++
		}
		directive := args[:n]
		args = args[n:]

		if m != nil && strings.EqualFold(m[1], "user") { // Every shell sets USER, and the flag may be repeated.
			users++
			words = append(words, "--user", variable("user-line-"+strconv.Itoa(users)))
			continue
		}
		if m != nil && (isSecret(m[1]) || slices.ContainsFunc(directive, urlLogin.MatchString)) {
			words = append(words, "--"+m[1], variable(m[1]))
			continue
		}
		for _, word := range directive {
			words = append(words, Quote(word))
		}
	}
	return words
}
