package acl

import (
	"crypto/subtle"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/userline"
)

// Users looks up the ACL users of this node, which normally come from the engine's replicated state. If the engine has
// no default user, that user is built from this node's requirepass. This is the case until the node has loaded its
// log, and below feature level 6.
type Users struct {
	Engine     func() *engine.Engine // returns the current engine
	configured *engine.ACLUser
	file       map[string]*engine.ACLUser
}

// SetFile sets the lines of aclfile, as ReadFile returns them. These users can log in until a command or a file has
// changed the users of the engine, because the nodes of a new cluster must log in to each other before there is a log.
func (u *Users) SetFile(lines []string) {
	u.file = map[string]*engine.ACLUser{}
	for _, line := range lines {
		if user, fault := engine.ParseACLUser(line, nil); fault == "" {
			u.file[user.Name] = user
		}
	}
}

// SetPassword sets the password of the configured default user (requirepass). An empty string means that the user
// needs no password.
func (u *Users) SetPassword(password string) {
	d := *engine.DefaultUser()
	if password != "" {
		d.NoPass, d.Passwords = false, []string{engine.HashPassword([]byte(password))}
	}
	u.configured = &d
}

// Named finds a user; nil if there is none.
func (u *Users) Named(name string) *engine.ACLUser {
	if user := u.file[name]; user != nil {
		if isAdministered, _ := engine.UsersHistory(u.Engine()); !isAdministered {
			return user
		}
	}
	if user := u.Engine().User(name); user != nil || name != "default" {
		return user
	}
	return u.configured
}

// All returns all users, sorted by name.
func (u *Users) All() []*engine.ACLUser {
	all := u.Engine().Users()
	at, found := slices.BinarySearchFunc(all, "default", func(x *engine.ACLUser, name string) int { return strings.Compare(x.Name, name) })
	if found {
		return all
	}
	return slices.Insert(slices.Clone(all), at, u.configured)
}

// Describe returns one line of rules per user, in the format of ACL LIST and ACL files.
func (u *Users) Describe() (lines []string) {
	for _, user := range u.All() {
		lines = append(lines, user.Describe())
	}
	return lines
}

// NeedPassword reports whether clients that name no user must log in.
func (u *Users) NeedPassword() bool {
	d := u.Named("default")
	return !d.On || !d.NoPass
}

// CanLogin reports whether the user exists, is enabled and accepts the password. The password is hashed even for an
// unknown user, so that the response time does not reveal which users exist.
func (u *Users) CanLogin(name string, password []byte) bool {
	return u.HasPassword(name, engine.HashPassword(password))
}

// HasPassword reports whether the user exists, is enabled and accepts the password with the given hash, which is a
// result of engine.HashPassword.
func (u *Users) HasPassword(name, passwordHash string) bool {
	hash := []byte(passwordHash)
	same := 0
	user := u.Named(name)
	if user == nil || !user.On {
		return false
	}
	for _, p := range user.Passwords {
		same |= subtle.ConstantTimeCompare(hash, []byte(p))
	}
	return user.NoPass || same == 1
}

// SetuserRules validates the rules of ACL SETUSER and returns them in the form for the Raft log, with hashes in place
// of passwords. The result base holds the initial rules of the default user, which apply if that user was never
// changed. The argument allChannels is true if acl-pubsub-default is allchannels.
func (u *Users) SetuserRules(name string, args [][]byte, allChannels bool, known engine.ACLKnown) (base, rules []string, fault engine.Error) {
	if name == "default" {
		for _, p := range u.configured.Passwords {
			base = append(base, "#"+p)
		}
	}

	var asked []string // the rules as errors quote them
	add := func(rule string) { asked, rules = append(asked, rule), append(rules, rule) }
	user := u.Named(name)
	if user == nil {
		user, _ = engine.ParseACLUser("user "+name, nil)
		if allChannels {
			add("allchannels")
		}
	}

	for _, a := range args {
		switch {
		case len(a) > 0 && (a[0] == '>' || a[0] == '<'):
			// The rules >PASSWORD and <PASSWORD, which add and remove a password, become #HASH and !HASH.
			mark := map[byte]string{'>': "#", '<': "!"}[a[0]]
			asked, rules = append(asked, string(a)), append(rules, mark+engine.HashPassword(a[1:]))
		case allChannels && len(a) > 0 && a[0] == '(':
			add("(allchannels " + string(a[1:]))
		default:
			add(string(a))
			if allChannels && engine.EqualFold(a, "reset") {
				add("allchannels")
			}
		}
	}

	_, fault = user.SetRules(asked, known)
	return base, rules, fault
}

// KnownRules returns a function that checks whether an ACL rule names a known command or category. The callback find
// looks up a command by a name such as "get" or "config|get", and returns nil if there is no such command.
func KnownRules(find func(name string) *engine.Command) engine.ACLKnown {
	return func(rule string) string {
		name := rule[1:]
		if category, ok := strings.CutPrefix(name, "@"); ok {
			if engine.CategoryNamed(category) == 0 && !IsAbsentCategory(category) {
				return userline.UnknownName
			}
			return ""
		}
		if find(name) != nil || isAbsentCommand(name) {
			return ""
		}

		// The only other valid form is +command|argument, which allows a command with that first argument.
		last := strings.LastIndexByte(name, '|')
		if last < 0 {
			return userline.UnknownName
		}
		parent, first := name[:last], name[last+1:]
		cmd := find(parent)
		switch {
		case cmd == nil || cmd.Sub != nil || rule[0] == '-':
			return userline.UnknownName
		case strings.Contains(parent, "|"):
			return "Allowing first-arg of a subcommand is not supported"
		case first == "":
			return "Syntax error"
		}
		return ""
	}
}
