// Package clientfilter parses the options of CLIENT LIST and CLIENT KILL, and chooses clients by them.
package clientfilter

import (
	"fmt"
	"math"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/replytext"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Client holds the properties of a connection that a Filter can test. Properties that are expensive to compute are
// functions.
type Client struct {
	ID                                            uint64
	DB                                            int
	Age, Idle                                     time.Duration
	User, Name, LibName, LibVersion, Capabilities string
	IsCaller, IsSubscriber, IsReplica             bool
	RemoteAddr, LocalAddr, Flags                  func() string
}

func errorLine(text string) engine.Error { return engine.Error(replytext.OneLine(text)) }

// clip shortens an argument for an error message.
func clip(arg []byte) []byte { return arg[:min(len(arg), 128)] }

// Filter chooses the clients of CLIENT LIST and CLIENT KILL: those that pass all its tests.
type Filter struct {
	// tests maps each option to its predicate. If an option is repeated, the last occurrence wins.
	tests     map[string]clientTest
	SkipMe    bool
	IsOfID    bool // IsOfID is true if the filter names exactly one ID, so that at most one client matches.
	NamesNoID bool // NamesNoID is true if the filter names an ID below 1, which no client can have.
}

type clientTest func(c *Client) bool

// Matches reports whether a client is chosen.
func (f *Filter) Matches(c *Client) bool {
	for _, passes := range f.tests {
		if !passes(c) {
			return false
		}
	}
	return !f.SkipMe || !c.IsCaller
}

// Parse reads the filter options of CLIENT LIST or CLIENT KILL, in the syntax of Valkey 9. badID is the error to
// return if the argument of ID is not an integer.
func (f *Filter) Parse(args [][]byte, badID engine.Error, databases int, isUser func(string) bool) (e engine.Error) {
	f.tests = map[string]clientTest{}
	for len(args) >= 2 {
		option := strings.ToLower(string(clip(args[0])))
		taken := 1
		name, negated := strings.CutPrefix(option, "not-")
		var test clientTest
		switch {
		case option == "skipme":
			if f.SkipMe = engine.EqualFold(args[1], "yes"); !f.SkipMe && !engine.EqualFold(args[1], "no") {
				return engine.ErrSyntax
			}
		case option == "maxage":
			test, e = testOfAge(option, args[1], func(c *Client) time.Duration { return c.Age })
		case option == "idle":
			test, e = testOfAge(option, args[1], func(c *Client) time.Duration { return c.Idle })
		case name == "id":
			if test, taken = f.testOfIDs(args[1:]); taken == 0 {
				return badID
			}
			f.IsOfID = !negated && taken == 1
		case name == "user" && !isUser(string(args[1])):
			return errorLine(fmt.Sprintf("ERR No such user '%s'", clip(args[1])))
		case name == "db":
			test, e = testOfDB(option, args[1], databases)
		default:
			test, e = testOf(name, args[1])
		}
		args = args[1+taken:]
		if e != "" {
			return e
		}
		if test != nil {
			f.tests[option] = func(c *Client) bool { return test(c) != negated }
		}
	}
	if len(args) > 0 {
		return engine.ErrSyntax
	}
	return ""
}

// clientTexts maps each filter option that compares a string to the function that gets that string from a client.
var clientTexts = map[string]func(c *Client) string{
	"addr":     func(c *Client) string { return c.RemoteAddr() },
	"laddr":    func(c *Client) string { return c.LocalAddr() },
	"user":     func(c *Client) string { return c.User },
	"name":     func(c *Client) string { return c.Name },
	"lib-name": func(c *Client) string { return c.LibName },
	"lib-ver":  func(c *Client) string { return c.LibVersion },
	"ip": func(c *Client) string {
		host, _, _ := net.SplitHostPort(c.RemoteAddr()) // a Unix socket has none
		return host
	},
}

// testOf returns the predicate for a filter option that depends only on its argument, such as ADDR, TYPE or FLAGS. An
// unknown option is a syntax error.
func testOf(name string, arg []byte) (clientTest, engine.Error) {
	switch text, want := clientTexts[name], string(arg); {
	case text != nil:
		return func(c *Client) bool { return text(c) == want }, ""
	case name == "type":
		return clientType(arg)
	case name == "flags":
		return testOfLetters(name, want, "OSMPxbtRBdcuAUreTIN", func(c *Client) string { return c.Flags() })
	case name == "capa":
		return testOfLetters(name, want, "r", func(c *Client) string { return c.Capabilities })
	}
	return nil, engine.ErrSyntax
}

// clientType returns the predicate for the TYPE option. The type master matches no client, because other nodes connect
// to a separate port.
func clientType(arg []byte) (clientTest, engine.Error) {
	switch strings.ToLower(string(clip(arg))) {
	case "normal":
		return func(c *Client) bool { return !c.IsSubscriber && !c.IsReplica }, ""
	case "pubsub":
		return func(c *Client) bool { return c.IsSubscriber }, ""
	case "replica", "slave":
		return func(c *Client) bool { return c.IsReplica }, ""
	case "master", "primary":
		return func(*Client) bool { return false }, ""
	}
	return nil, errorLine(fmt.Sprintf("ERR Unknown client type '%s'", clip(arg)))
}

// testOfLetters returns the predicate for the FLAGS or CAPA option, which matches clients that have every letter in
// want. A letter that is not in known is an error.
func testOfLetters(name, want, known string, of func(c *Client) string) (clientTest, engine.Error) {
	if strings.Trim(want, known) != "" {
		text := fmt.Sprintf("ERR Unknown %s found in the provided filter: %.128s", name, want)
		return nil, errorLine(text)
	}
	letters := slices.DeleteFunc([]rune(known), func(r rune) bool { return !strings.ContainsRune(want, r) })
	return func(c *Client) bool {
		has := of(c)
		return !slices.ContainsFunc(letters, func(r rune) bool { return !strings.ContainsRune(has, r) })
	}, ""
}

// testOfIDs parses the leading integers of args as client IDs. It returns a predicate that matches those clients, and
// the number of arguments consumed.
func (f *Filter) testOfIDs(args [][]byte) (test clientTest, taken int) {
	ids := map[uint64]bool{}
	for ; taken < len(args); taken++ {
		id, ok := value.ParseInt(args[taken])
		if !ok {
			break
		}
		ids[uint64(id)] = true
		f.NamesNoID = f.NamesNoID || id < 1
	}
	return func(c *Client) bool { return ids[c.ID] }, taken
}

// testOfAge returns the predicate for the MAXAGE or IDLE option, which matches a client c if since(c) is at least arg
// seconds.
func testOfAge(name string, arg []byte, since func(c *Client) time.Duration) (clientTest, engine.Error) {
	seconds, ok := value.ParseInt(arg)
	switch {
	case !ok:
		return nil, engine.Error("ERR " + name + " is not an integer or out of range")
	case seconds < 1:
		return nil, engine.Error("ERR " + name + " should be greater than 0")
	}
	age := time.Duration(min(seconds, int64(math.MaxInt64/time.Second))) * time.Second
	return func(c *Client) bool { return since(c) >= age }, ""
}

func testOfDB(option string, arg []byte, databases int) (clientTest, engine.Error) {
	db, ok := value.ParseInt(arg)
	switch option = strings.ToUpper(option); {
	case !ok:
		return nil, engine.Error("ERR " + option + " is not an integer or out of range")
	case db < 0 || db >= int64(databases):
		return nil, engine.Error(fmt.Sprintf("ERR %s number should be between 0 and %d", option, databases-1))
	}
	return func(c *Client) bool { return c.DB == int(db) }, ""
}
