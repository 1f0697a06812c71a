// Package launch detects how a node was started, and derives the commands that start the node, restart it and show its
// log. Each node detects this for itself and tells the other nodes, which remember it in case the node becomes
// unreachable.
package launch

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
)

// Manager identifies the program that starts a node, such as systemd or Docker.
type Manager string

// These are the managers that Detect recognizes. The zero value means unknown.
const (
	Systemd     Manager = "systemd"
	UserSystemd Manager = "systemd-user"
	Docker      Manager = "docker"
	Podman      Manager = "podman"
	Kubernetes  Manager = "kubernetes"
	Container   Manager = "container" // an unidentified container runtime
	Hand        Manager = "hand"      // a shell, a script, or foxtail demo
)

// Launch describes how a node was started, without any passwords. Its methods return shell commands for managing the
// node, or "" if no suitable command is known.
type Launch struct {
	By        Manager `json:"by"`
	Name      string  `json:"name,omitempty"`      // the name of the systemd unit, container or pod
	Namespace string  `json:"namespace,omitempty"` // the pod's Kubernetes namespace
	User      string  `json:"user,omitempty"`      // the account that runs the service; empty for root

	// These fields hold the shell-quoted command line. They are empty for containers.
	Cwd     string   `json:"cwd,omitempty"` // the working directory, if relative paths depend on it
	Env     []string `json:"env,omitempty"`
	Program string   `json:"program,omitempty"`
	Args    []string `json:"args,omitempty"`

	Dir string `json:"dir,omitempty"` // the data directory, shell-quoted
	TLS bool   `json:"tls,omitempty"` // the node's advertised address uses TLS

	LacksJoin bool `json:"lacks_join,omitempty"` // with an empty directory, the node would bootstrap its own cluster
	HasSeed   bool `json:"has_seed,omitempty"`   // the node has cluster-seed, which excludes join
	InMemory  bool `json:"in_memory,omitempty"`  // the node's data ends with its process

	// Control holds the shell-quoted arguments with which foxtail reaches the node's control socket, such as
	// "control --socket /s". It is empty if the node has no socket.
	Control      string `json:"control,omitempty"`
	AwaitsRefill bool   `json:"awaits_refill,omitempty"` // with corrupted files, the node waits instead of exiting
}

// ServiceSocket is the control-socket of the systemd unit. Unless a flag or FOXTAIL_CONTROL_SOCKET names another
// socket, foxtail control connects to this one.
const ServiceSocket = "/run/foxtail/control.sock"

// String encodes l as JSON, for Parse.
func (l Launch) String() string {
	text, _ := json.Marshal(l) // cannot fail for these field types
	return string(text)
}

// Parse decodes the result of Launch.String. Invalid text gives the zero value.
func Parse(text string) (l Launch) {
	if json.Unmarshal([]byte(text), &l) != nil {
		return Launch{}
	}
	return l
}

// Sibling guesses how the node on another host was started, assuming that it is deployed like this node.
func (l Launch) Sibling(host string) Launch {
	other := Launch{By: l.By, Namespace: l.Namespace, User: l.User, TLS: l.TLS, HasSeed: l.HasSeed}
	switch pod, _, _ := strings.Cut(host, "."); {
	case l.isService() && !strings.Contains(l.Name, "@"):
		other.Name = l.Name
		other.Control = l.Control
		other.AwaitsRefill = l.AwaitsRefill
	case l.By == Kubernetes && ordinal.MatchString(pod):
		other.Name = pod
		other.Control = l.Control
		other.AwaitsRefill = l.AwaitsRefill
	}
	return other
}

// ordinal matches the numeric suffix in the name of a StatefulSet's pod.
var ordinal = regexp.MustCompile(`-\d+$`)

func (l Launch) isService() bool { return l.By == Systemd || l.By == UserSystemd }

// IsContainer reports whether the node has a container, whose name and address vanish when it stops.
func (l Launch) IsContainer() bool {
	return slices.Contains([]Manager{Docker, Podman, Kubernetes, Container}, l.By)
}

// Start returns the command that starts the node. It returns "" for Kubernetes, which starts pods automatically.
func (l Launch) Start() string {
	if l.By == Hand {
		return l.line("")
	}
	return l.manage("start")
}

// WithFlag returns l with a command line that sets a directive, in place of any flag for the same directive.
func (l Launch) WithFlag(name, value string) Launch {
	var args []string
	isReplaced := false
	for _, word := range l.Args {
		if m := flagName.FindStringSubmatch(strings.TrimPrefix(word, "'")); m != nil {
			isReplaced = strings.EqualFold(m[1], name)
		}
		if !isReplaced {
			args = append(args, word)
		}
	}
	l.Args = append(args, "--"+name, Quote(value))
	return l
}

// Restart returns the command that restarts the node. It returns "" for a node that was started by hand, where no
// single command does that.
func (l Launch) Restart() string {
	if l.By == Kubernetes {
		return l.kubectl("delete pod")
	}
	return l.manage("restart")
}

// Look returns the command that shows whether the node runs.
func (l Launch) Look() string {
	switch {
	case l.By == Hand:
		return "ps ax | grep '[f]oxtail'"
	case l.By == Docker || l.By == Podman:
		return string(l.By) + " ps --all"
	case l.By == Kubernetes:
		return l.kubectl("describe pod")
	}
	return l.manage("status")
}

// Log returns the command that shows the end of the node's log.
func (l Launch) Log() string {
	switch {
	case l.By == Kubernetes:
		return l.kubectl("logs --tail 20")
	case l.isService() && l.Name != "":
		return "journalctl" + l.scope() + " -n 20 -u " + Quote(l.Name)
	}
	return l.manage("logs --tail 20")
}

// Refill returns the command that starts the node once with `refill`.
func (l Launch) Refill() string { return l.line("refill") }

// OnDir returns the command line that runs a subcommand, such as `recover`, on the node's data directory.
func (l Launch) OnDir(verb string) string {
	if l.Program == "" || l.Dir == "" {
		return ""
	}
	return l.asUser() + l.Program + " " + verb + " " + l.Dir
}

// ControlCommand returns the command that sends an action, such as "refill", to the node's control socket. It returns
// "" if the node has no socket. If the name of the node's container is unknown, the command must run inside it.
func (l Launch) ControlCommand(action string) string {
	if l.Control == "" {
		return ""
	}
	command := cmp.Or(l.Program, "foxtail") + " " + l.Control + " " + action
	switch {
	case l.Name == "" || !l.IsContainer():
		return command
	case l.By == Kubernetes:
		return l.kubectl("exec") + " -- " + command
	}
	return l.manage("exec") + " " + command
}

// manage returns a command for systemd, Docker or Podman.
func (l Launch) manage(verb string) string {
	switch {
	case l.Name == "":
		return ""
	case l.isService():
		return "systemctl" + l.scope() + " " + verb + " " + Quote(l.Name)
	case l.By == Docker || l.By == Podman:
		return string(l.By) + " " + verb + " " + Quote(l.Name)
	}
	return ""
}

func (l Launch) scope() string {
	if l.By == UserSystemd {
		return " --user"
	}
	return ""
}

func (l Launch) kubectl(verb string) string {
	switch {
	case l.Name == "":
		return ""
	case l.Namespace != "":
		return "kubectl -n " + Quote(l.Namespace) + " " + verb + " " + Quote(l.Name)
	}
	return "kubectl " + verb + " " + Quote(l.Name)
}

// asUser returns the command prefix that switches to the service's account, so that root does not create files that
// the service cannot read.
func (l Launch) asUser() string {
	if l.User == "" {
		return ""
	}
	return "runuser -u " + Quote(l.User) + " -- "
}

// line returns the node's command line, with a subcommand unless verb is empty.
func (l Launch) line(verb string) string {
	if l.Program == "" {
		return ""
	}
	words := slices.Concat(l.Env, []string{l.asUser() + l.Program}, strings.Fields(verb), l.Args)
	if l.Cwd != "" {
		words = slices.Insert(words, 0, "cd", l.Cwd, "&&")
	}
	return strings.Join(words, " ")
}
