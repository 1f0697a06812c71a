package resp

import (
	"net/netip"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
)

// usersWithoutPassword names the users as which a client on another machine can use this node without a password. The
// result is empty if there are none. users include the user default.
func usersWithoutPassword(cfg *config.Config, users []*engine.ACLUser) string {
	var names []string
	for _, user := range users {
		if user.On && user.NoPass {
			names = append(names, user.Name)
		}
	}
	// While the user default needs no password, protected mode refuses every remote connection.
	if slices.Contains(names, "default") && cfg.Bool("protected-mode") || !listensToOthers(cfg) {
		return ""
	}
	return listUsers(names)
}

// listensToOthers reports whether a port that takes commands is bound to an address that other machines may reach.
func listensToOthers(cfg *config.Config) bool {
	isReachable := func(bind config.Bind) bool {
		ip, err := netip.ParseAddr(bind.Host)
		return bind.Host != "localhost" && (err != nil || !ip.IsLoopback())
	}
	return slices.ContainsFunc(cfg.Binds(), isReachable)
}

// userFiles is what the configuration of a node says about users.
type userFiles struct {
	password startup.Password // requirepass
	lines    []string         // of aclfile
}

// differing returns the directive, requirepass or aclfile, that contradicts the users of the cluster, and the names of
// the users concerned. The results are empty if there is none. users include the user default, and readLines reads
// aclfile.
//
// An operator corrects a file without restarting the node, so differing reads a file again before it reports the file.
// If the file is unreadable now, the last content counts: the next start reports the error.
func (f *userFiles) differing(cfg *config.Config, users []*engine.ACLUser,
	readLines func() ([]string, error)) (directive, names string) {
	if cfg.Str("aclfile") != "" && startup.DifferingUsers(users, f.lines) != nil {
		if lines, err := readLines(); err == nil {
			f.lines = lines
		}
		if differing := startup.DifferingUsers(users, f.lines); differing != nil {
			return "aclfile", listUsers(differing)
		}
	}
	user := users[slices.IndexFunc(users, func(u *engine.ACLUser) bool { return u.Name == "default" })]
	differs := func() bool {
		return f.password.IsGiven && !f.password.IsAcceptedBy(user) && !startup.HasDefaultUser(f.lines)
	}
	if differs() {
		if now, err := cfg.LoadAgain(); err == nil {
			f.password = startup.NewPassword(now.Str("requirepass"), now.Given("requirepass"))
		}
	}
	if differs() {
		return "requirepass", "default"
	}
	return "", ""
}
