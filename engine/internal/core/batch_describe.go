package core

import "fmt"

// Change is a command of an entry, for people to read.
type Change struct {
	DB     int
	Args   [][]byte // point into the entry
	User   string   // whose rights its scripts have; "": all rights
	Queued bool     // in a MULTI block, which does nothing if a watched key has changed
	Copy   bool     // it is FLUSHALL before a full copy. If that is of a database that moves, it empties only this
	Links  bool     // it is no command: Args are the key of a vector set, and edits of its links
	Set    uint64   // the identity of that set
}

// Changes returns the commands in the data of an entry. What a node has proposed of itself is there as a command
// that does the same. After an error, the first commands are there.
func Changes(data []byte) (list []Change, err error) {
	var r batchReader
	r.begin(data)
	for r.more() {
		user, kind := "", r.kind()
		for kind == opAs || kind == opFull || kind == opSoon || kind == opLimit || kind == opSender {
			if kind == opAs {
				user = string(r.bytes())
			} else if kind == opLimit {
				r.limit()
			} else if kind == opSender {
				r.sender()
			}
			if !r.more() {
				r.fail("an attribute without an operation")
				return list, r.err
			}
			kind = r.kind()
		}
		found := r.changes(kind)
		if r.err != nil {
			return list, r.err
		}
		for _, c := range found {
			c.User = user
			list = append(list, c)
		}
	}
	return list, r.err
}

// changes reads an operation of a kind.
func (r *batchReader) changes(kind byte) (list []Change) {
	switch kind {
	case opCommand:
		db, args := r.command(nil)
		return []Change{{DB: db, Args: args}}
	case opExec:
		r.db()
		for n := r.count(); n > 0 && r.err == nil; n-- {
			r.db()
			r.bytes()
			r.uint()
		}
		for n := r.count(); n > 0 && r.err == nil; n-- {
			db, args := r.command(nil)
			list = append(list, Change{DB: db, Args: args, Queued: true})
		}
	case opUnblock:
		r.uint()
		r.uint()
	case opAbsent:
		r.uint()
	case opDecide:
		r.decision()
	case opEvict:
		r.uint()
		c := Change{DB: r.db(), Args: [][]byte{[]byte("DEL")}}
		for n := r.count(); n > 0 && r.err == nil; n-- {
			c.Args = append(c.Args, r.bytes())
		}
		return []Change{c}
	case opAdmin:
		return r.adminChange()
	case opFollow:
		return r.followChange()
	case opMove:
		r.moveChange() // no client has asked for it
	case opLinks:
		db, key, id, edits := r.links()
		return []Change{{DB: shown(db), Args: [][]byte{key, edits}, Links: true, Set: id}}
	case opIndex:
		r.indexDecisions()
	case opGap:
	default:
		r.fail(fmt.Sprintf("operation kind %d", kind))
	}
	return list
}

func (r *batchReader) adminChange() []Change {
	head, _, words := r.words(), r.words(), r.words()
	if len(head) != 2 {
		r.fail("change of users cut off")
		return nil
	}
	if head[0] == adminFeed || head[0] == adminShared {
		return nil // replicas come and go; the first shard's log has the change
	}
	command := map[string][]string{
		adminSetUser: {"ACL", "SETUSER", head[1]}, adminDelUsers: {"ACL", "DELUSER"}, adminSettings: {"CONFIG", "SET"},
		adminRequirepass: {"CONFIG", "SET"},
	}[head[0]]
	if head[0] == adminRequirepass {
		words = []string{"requirepass", "(proposed at startup)"}
	}
	if command == nil {
		command, words = []string{"ACL", "LOAD"}, nil
	}
	var c Change
	for _, w := range append(command, words...) {
		c.Args = append(c.Args, []byte(w))
	}
	return []Change{c}
}
