package resp

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// The node tells operators about the users: it logs changes of users, and finds the unsafe or contradictory settings
// that foxtail status shows. The output names users, and never contains a password, a hash or a rule.

// logUserChange logs a command that changes users, at the node that proposes the change. names are the affected users.
// The line is written before the outcome is known, so that a crash cannot leave a change without an origin.
func logUserChange(c *Conn, command string, names ...string) {
	attrs := []any{"origin", command, "by", c.userName, "client", c.sock.RemoteAddr()}
	if len(names) > 0 {
		attrs = append(attrs, "users", listUsers(names))
	}
	c.srv.log.Info("a change of users is requested", attrs...)
}

// userChanges logs the changes of users that a node applies, whichever node has proposed them.
type userChanges struct {
	known map[string]*engine.ACLUser // nil until begin
}

// begin starts the logging at the current users, unless the logging has started already. A node calls begin when it has
// caught up, so that a restart does not repeat old changes.
func (c *userChanges) begin(state *engine.Engine) {
	if c.known == nil {
		c.remember(state)
	}
}

func (c *userChanges) remember(state *engine.Engine) {
	c.known = map[string]*engine.ACLUser{}
	for _, user := range state.Users() {
		c.known[user.Name] = user
	}
}

// log logs how the users differ from those of the previous call.
func (c *userChanges) log(log *slog.Logger, state *engine.Engine) {
	before := c.known
	if before == nil {
		return
	}
	c.remember(state)
	var created, changed []string
	for _, user := range state.Users() {
		switch old := before[user.Name]; {
		case old == nil && user.Name != "default":
			created = append(created, user.Name)
		case old == nil || old != user && old.Describe() != user.Describe():
			changed = append(changed, user.Name)
		}
		delete(before, user.Name)
	}
	var attrs []any
	for i, names := range [][]string{created, changed, slices.Sorted(maps.Keys(before))} {
		if len(names) > 0 {
			attrs = append(attrs, []string{"created", "changed", "deleted"}[i], listUsers(names))
		}
	}
	if attrs != nil {
		log.Info("the users have changed", append(attrs, "entry", state.UsersChanged())...)
	}
}

// These limits keep a line short, whatever a client sends.
const (
	userNamesMax     = 20
	userNameBytesMax = 64
)

// listUsers joins the names of users for a message, and shortens a long list.
func listUsers(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), userNamesMax)] {
		shown = append(shown, name[:min(len(name), userNameBytesMax)])
	}
	if more := len(names) - userNamesMax; more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(shown, ", ")
}
