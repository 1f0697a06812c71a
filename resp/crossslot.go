package resp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// Once database 0 is partitioned by hash slot, a command, transaction or script in it may use keys of only one slot.
// Until then, each node records which clients use several slots, so that an operator is warned before partitioning.

// mayCross reports whether a command can use keys from more than one hash slot. This includes EXEC, which uses the
// keys of the queued commands.
func mayCross(row *engine.Command) bool {
	for i := range row.Keys {
		if k := &row.Keys[i]; i > 0 || k.Last != 0 || k.KeyNum {
			return true
		}
	}
	return row.Flags&runsQueued != 0 || takesWholeDBs(row)
}

// takesWholeDBs reports whether a command of the engine works on all keys of the databases that it names.
func takesWholeDBs(row *engine.Command) bool {
	return row.Do != nil && row.DBs != nil && row.DBs.Key == 0
}

// noteCrossing checks whether a request uses several hash slots of database 0. If so, it records the request as one
// that would fail after partitioning.
func (c *Conn) noteCrossing(cmd *command, args [][]byte) {
	switch {
	case c.srv.topology.places.Cut:
		cmd.mayCross = false
		return
	case cmd.kind == kindSession, len(args) < 3: // The keys of WATCH are checked at EXEC.
		return
	}
	isZero := func(db []byte) bool { return string(db) == "0" }
	_, fault := engine.SlotFor(cmd.row, args)
	if fault != "" || takesWholeDBs(cmd.row) && slices.ContainsFunc(cmd.row.DBsOf(args), isZero) {
		c.crosses(cmd)
	}
}

// crosses records this client as an example of using cmd across hash slots. Later calls of cmd are no longer checked.
func (c *Conn) crosses(cmd *command) {
	cmd.mayCross = false
	cmd.crosses = c.sock.RemoteAddr()
	if c.name != "" {
		cmd.crosses += " " + c.name
	}
}

// crossesSlots reports whether a transaction has keys of several slots of database 0, watched ones included.
func (ex *exec) crossesSlots(watches []engine.Watch) bool {
	slot := -1
	crosses := func(other int) bool {
		before := slot
		slot = max(slot, other)
		return before >= 0 && other >= 0 && other != before
	}
	for i := range ex.steps {
		if st := &ex.steps[i]; st.db == 0 && len(st.cmd.row.Keys) > 0 {
			if other, fault := engine.SlotFor(st.cmd.row, st.args); fault != "" || crosses(other) {
				return true
			}
		}
	}
	for i := range watches {
		if watches[i].DB == 0 && crosses(engine.SlotOf(watches[i].Key)) {
			return true
		}
	}
	return false
}

// changesCommand is the command name under which a change stream on database 0 is reported as a cross-slot use. The
// stream prevents partitioning for as long as it exists.
const changesCommand = "FOXTAIL CHANGES"

// crossSlotUse names a command that was used with keys of several hash slots, and a client that did so.
type crossSlotUse struct{ command, client string }

func (x *crossSlotUse) values() []any { return []any{&x.command, &x.client} }

func (s *Server) crossings() (list []crossSlotUse) {
	s.table.each(func(cmd *command) {
		if cmd.crosses != "" {
			list = append(list, crossSlotUse{strings.ToUpper(cmd.name), cmd.crosses})
		}
	})
	if stream, has := s.engine().ChangeStream(0); has {
		list = append(list, crossSlotUse{changesCommand,
			fmt.Sprintf("database 0 records its changes in %.64q", stream)})
	}
	if script := s.engine().StrayingScript(); script != "" {
		list = append(list, crossSlotUse{script, "a script that accesses undeclared keys"})
	}
	return list
}
