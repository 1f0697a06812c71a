package resp

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// clientFilter chooses the clients of CLIENT LIST and CLIENT KILL: those that satisfy all its predicates.
type clientFilter struct {
	// predicates maps each option to its predicate. If an option is repeated, the last occurrence wins.
	predicates     map[string]clientPredicate
	skipMe         bool
	namesOneID     bool // namesOneID is true if the filter names exactly one ID, so that at most one client matches.
	namesInvalidID bool // namesInvalidID is true if the filter names an ID below 1, which no client can have.
}

type clientPredicate func(c *Conn) bool

// matches reports whether the filter selects the client c. me is the client that sent the command, or nil if the
// command came from another node.
func (f *clientFilter) matches(c, me *Conn) bool {
	for _, passes := range f.predicates {
		if !passes(c) {
			return false
		}
	}
	return !f.skipMe || c != me
}

// parse reads the filter options of CLIENT LIST or CLIENT KILL, in the syntax of Valkey 9. badID is the error to
// return if the argument of ID is not an integer.
func (f *clientFilter) parse(s *Server, args [][]byte, badID engine.Error) (e engine.Error) {
	f.predicates = map[string]clientPredicate{}
	for len(args) >= 2 {
		option := strings.ToLower(string(truncateArg(args[0])))
		// taken counts the option's values. Only ID and NOT-ID can have several.
		taken := 1
		name, negated := strings.CutPrefix(option, "not-")

		var test clientPredicate
		switch {
		case option == "skipme":
			if f.skipMe = engine.EqualFold(args[1], "yes"); !f.skipMe && !engine.EqualFold(args[1], "no") {
				return engine.ErrSyntax
			}
		case option == "maxage":
			test, e = agePredicate(option, args[1], func(c *Conn) time.Duration { return c.srv.now.Mono - c.created })
		case option == "idle":
			test, e = agePredicate(option, args[1], func(c *Conn) time.Duration { return c.srv.now.Mono - c.activeAt })
		case name == "id":
			if test, taken = f.idPredicate(args[1:]); taken == 0 {
				return badID
			}
			f.namesOneID = !negated && taken == 1
		case name == "user" && s.authorizer.users.Named(string(args[1])) == nil:
			return errorLine(fmt.Sprintf("ERR No such user '%s'", truncateArg(args[1])))
		case name == "db":
			test, e = dbPredicate(option, args[1], s.lim.databases)
		default:
			test, e = optionPredicate(name, args[1])
		}

		args = args[1+taken:]
		if e != "" {
			return e
		}
		if test != nil {
			f.predicates[option] = func(c *Conn) bool { return test(c) != negated }
		}
	}

	if len(args) > 0 {
		return engine.ErrSyntax
	}
	return ""
}

// clientTexts maps each filter option that compares a string to the function that gets that string from a client.
var clientTexts = map[string]func(c *Conn) string{
	"addr":     func(c *Conn) string { return c.sock.RemoteAddr() },
	"laddr":    func(c *Conn) string { return c.sock.LocalAddr() },
	"user":     func(c *Conn) string { return c.userName },
	"name":     func(c *Conn) string { return c.name },
	"lib-name": func(c *Conn) string { return c.libName },
	"lib-ver":  func(c *Conn) string { return c.libVer },
	"ip": func(c *Conn) string {
		host, _, _ := net.SplitHostPort(c.sock.RemoteAddr()) // a Unix socket has none
		return host
	},
}

// optionPredicate returns the predicate for a filter option that depends only on its argument, such as ADDR, TYPE or
// FLAGS. An unknown option is a syntax error.
func optionPredicate(name string, arg []byte) (clientPredicate, engine.Error) {
	want := string(arg)
	switch text := clientTexts[name]; {
	case text != nil:
		return func(c *Conn) bool { return text(c) == want }, ""
	case name == "type":
		return typePredicate(arg)
	case name == "flags":
		return flagPredicate(name, want, "OSMPxbtRBdcuAUreTIN", (*Conn).flags)
	case name == "capa":
		return flagPredicate(name, want, "r", func(c *Conn) string { return c.capabilities })
	}
	return nil, engine.ErrSyntax
}

// typePredicate returns the predicate for the TYPE option. The type master matches no client, because other nodes
// connect to a separate port.
func typePredicate(arg []byte) (clientPredicate, engine.Error) {
	switch strings.ToLower(string(truncateArg(arg))) {
	case "normal":
		return func(c *Conn) bool { return !c.subs.Active() && !c.isReplica() }, ""
	case "pubsub":
		return func(c *Conn) bool { return c.subs.Active() }, ""
	case "replica", "slave":
		return (*Conn).isReplica, ""
	case "master", "primary":
		return func(*Conn) bool { return false }, ""
	}
	return nil, errorLine(fmt.Sprintf("ERR Unknown client type '%s'", truncateArg(arg)))
}

// flagPredicate returns the predicate for the FLAGS or CAPA option, which matches clients that have every letter in
// want. A letter that is not in known is an error.
func flagPredicate(name, want, known string, lettersOf func(c *Conn) string) (clientPredicate, engine.Error) {
	if strings.Trim(want, known) != "" {
		text := fmt.Sprintf("ERR Unknown %s found in the provided filter: %.128s", name, want)
		return nil, errorLine(text)
	}
	letters := slices.DeleteFunc([]rune(known), func(r rune) bool { return !strings.ContainsRune(want, r) })
	return func(c *Conn) bool {
		has := lettersOf(c)
		return !slices.ContainsFunc(letters, func(r rune) bool { return !strings.ContainsRune(has, r) })
	}, ""
}

// idPredicate parses the leading integers of args as client IDs. It returns a predicate that matches those clients, and
// the number of arguments consumed.
func (f *clientFilter) idPredicate(args [][]byte) (test clientPredicate, taken int) {
	ids := map[uint64]bool{}
	for ; taken < len(args); taken++ {
		id, ok := value.ParseInt(args[taken])
		if !ok {
			break
		}
		ids[uint64(id)] = true
		f.namesInvalidID = f.namesInvalidID || id < 1
	}
	return func(c *Conn) bool { return ids[c.id] }, taken
}

// agePredicate returns the predicate for the MAXAGE or IDLE option, which matches a client c if since(c) is at least
// arg seconds.
func agePredicate(name string, arg []byte, since func(c *Conn) time.Duration) (clientPredicate, engine.Error) {
	seconds, ok := value.ParseInt(arg)
	switch {
	case !ok:
		return nil, engine.Error("ERR " + name + " is not an integer or out of range")
	case seconds < 1:
		return nil, engine.Error("ERR " + name + " should be greater than 0")
	}
	age := time.Duration(min(seconds, int64(math.MaxInt64/time.Second))) * time.Second
	return func(c *Conn) bool { return since(c) >= age }, ""
}

func dbPredicate(option string, arg []byte, databases int) (clientPredicate, engine.Error) {
	db, ok := value.ParseInt(arg)
	switch option = strings.ToUpper(option); {
	case !ok:
		return nil, engine.Error("ERR " + option + " is not an integer or out of range")
	case db < 0 || db >= int64(databases):
		return nil, engine.Error(fmt.Sprintf("ERR %s number should be between 0 and %d", option, databases-1))
	}
	return func(c *Conn) bool { return c.db == int(db) }, ""
}
