package report

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// This file has the values that consist of several parts.

// Optional is a value for which absence differs from zero. The value of an absent field is zero.
type Optional[T comparable] struct {
	Value T
	IsSet bool
}

// Some returns an Optional that is set.
func Some[T comparable](value T) Optional[T] { return Optional[T]{value, true} }

// Is reports whether the value is set and equal to want.
func (o Optional[T]) Is(want T) bool { return o == Some(want) }

func (o Optional[T]) String() string { return Format(o.Value) }

func (o *Optional[T]) parse(text string) bool {
	o.IsSet = parse(text, reflect.ValueOf(&o.Value).Elem(), "")
	return o.IsSet
}

// Users has the figures of a node's users. They stay encoded until a reader asks for them, because the event loop of
// the asked node passes on the figures of all nodes, and a node may have thousands of users.
type Users struct{ fields []string }

const userPrefix = "usage_of:"

// Add appends the figures of a user.
func (u *Users) Add(name string, usage nodestatus.UserUsage) {
	u.fields = append(u.fields, userPrefix+name, usage.String())
}

// ByName returns the figures of each user.
func (u Users) ByName() map[string]nodestatus.UserUsage {
	users := map[string]nodestatus.UserUsage{}
	for pair := range slices.Chunk(u.fields, 2) {
		users[strings.TrimPrefix(pair[0], userPrefix)] = nodestatus.ParseUserUsage(pair[1])
	}
	return users
}

// take keeps the fields that describe users, and returns the other fields.
func (u *Users) take(fields []string) (others []string) {
	for i := 0; i+1 < len(fields); i += 2 {
		if strings.HasPrefix(fields[i], userPrefix) {
			u.fields = append(u.fields, fields[i:i+2]...)
		} else {
			others = append(others, fields[i:i+2]...)
		}
	}
	return others
}

// Peer is another member, as the reporting node sees it.
type Peer struct {
	ID       string          `wire:"id"`
	Address  string          `wire:"addr"`
	IsActive bool            `wire:"active"`
	Lag      Optional[int64] `wire:"lag"` // only the leader knows the lag
}

// Route says whether a node's requests for another shard succeed.
type Route struct {
	Reads  Cause `wire:"reads"`
	Writes Cause `wire:"writes"`
}

// Group is a node's view of a Raft group, such as "term=3,leader=1,commit=120,voters=1:120:0+2:12:40:silent".
type Group struct {
	Term              int64           `wire:"term"`
	Leader            int64           `wire:"leader"` // the leader's number, or 0
	Commit            int64           `wire:"commit"`
	Voters            []Voter         `wire:"voters" sep:"+"`
	Leaving           []Voter         `wire:"leaving,omitzero" sep:"+"` // the old voters during a membership change
	LeaderlessSeconds Optional[int64] `wire:"leaderless"`
	// MayLack says that the node may have lost entries, and therefore does not vote for every candidate.
	MayLack bool `wire:"lacks,omitzero"`
}

// Voter is a voter of a Group. Only the leader knows more than the number.
type Voter struct {
	Number               int64
	HasProgress          bool
	Match, BehindSeconds int64
	IsSilent             bool
	HasDiverged          bool
}

func (v Voter) String() string {
	if !v.HasProgress {
		return strconv.FormatInt(v.Number, 10)
	}
	text := fmt.Sprintf("%d:%d:%d", v.Number, v.Match, v.BehindSeconds)
	if v.IsSilent {
		text += ":silent"
	}
	if v.HasDiverged {
		text += ":other"
	}
	return text
}

func (v *Voter) parse(text string) bool {
	words := strings.Split(text, ":")
	v.HasProgress = scan(text, &v.Number, &v.Match, &v.BehindSeconds)
	v.IsSilent = slices.Contains(words, "silent")
	v.HasDiverged = slices.Contains(words, "other")
	return v.Number != 0
}

// Work is the progress of a long step, such as "done=20,total=80,unit=entries,seconds=1,what=replaying the log".
type Work struct {
	Done    int64  `wire:"done"`
	Total   int64  `wire:"total"` // 0 if the total is unknown
	Unit    string `wire:"unit"`
	Seconds int64  `wire:"seconds"`
	What    string `wire:"what"` // free text, which may contain commas
}

func (w *Work) parse(text string) bool {
	text, w.What, _ = strings.Cut(text, ",what=")
	parsePairs(text, reflect.ValueOf(w).Elem())
	return true
}

// Loss is a nodestatus.Loss that no operator has acknowledged.
type Loss struct {
	Kind          string
	Shard, UnixMs int64
}

func (l Loss) String() string          { return fmt.Sprintf("%s:%d:%d", l.Kind, l.Shard, l.UnixMs) }
func (l *Loss) parse(text string) bool { return scan(text, &l.Kind, &l.Shard, &l.UnixMs) }

// ClockOffset says how far the clock of the member with a number is ahead of most other clocks.
type ClockOffset struct{ Number, AheadMs int64 }

func (c ClockOffset) String() string          { return fmt.Sprintf("%d:%d", c.Number, c.AheadMs) }
func (c *ClockOffset) parse(text string) bool { return scan(text, &c.Number, &c.AheadMs) }

// scan reads values that colons separate, and reports whether the text has all of them.
func scan(text string, values ...any) bool {
	_, err := fmt.Sscan(strings.ReplaceAll(text, ":", " "), values...)
	return err == nil
}
