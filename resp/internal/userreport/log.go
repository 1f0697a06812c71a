// Package userreport tells operators about the users: it writes changes of users to the node's log, and finds the
// unsafe or contradictory settings that foxtail status shows. Its output names users, and never contains a password,
// a hash or a rule.
package userreport

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// Client is the origin of a command.
type Client struct{ User, Address string }

// LogRequest logs a command that changes users, at the node that proposes the change. names are the affected users.
// The line is written before the outcome is known, so that a crash cannot leave a change without an origin.
func LogRequest(log *slog.Logger, command string, names []string, by Client) {
	attrs := []any{"origin", command, "by", by.User, "client", by.Address}
	if len(names) > 0 {
		attrs = append(attrs, "users", List(names))
	}
	log.Info("a change of users is requested", attrs...)
}

// Changes logs the changes of users that a node applies, whichever node has proposed them.
type Changes struct {
	known map[string]*engine.ACLUser // nil until Begin
}

// Begin starts the logging at the current users, unless the logging has started already. A node calls Begin when it has
// caught up, so that a restart does not repeat old changes.
func (c *Changes) Begin(state *engine.Engine) {
	if c.known == nil {
		c.remember(state)
	}
}

func (c *Changes) remember(state *engine.Engine) {
	c.known = map[string]*engine.ACLUser{}
	for _, user := range state.Users() {
		c.known[user.Name] = user
	}
}

// Log logs how the users differ from those of the previous call.
func (c *Changes) Log(log *slog.Logger, state *engine.Engine) {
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
			attrs = append(attrs, []string{"created", "changed", "deleted"}[i], List(names))
		}
	}
	if attrs != nil {
		log.Info("the users have changed", append(attrs, "entry", state.UsersChanged())...)
	}
}

// These limits keep a line short, whatever a client sends.
const (
	namesMax     = 20
	nameBytesMax = 64
)

// List joins the names of users for a message, and shortens a long list.
func List(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), namesMax)] {
		shown = append(shown, name[:min(len(name), nameBytesMax)])
	}
	if more := len(names) - namesMax; more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(shown, ", ")
}
