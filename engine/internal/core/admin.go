package core

// opAdmin is the log operation that changes state outside the databases: users, settings, the replication feed, or the
// state shared by all shards. Its payload is three lists of strings: the action and a name, the base rules of a user,
// and the arguments of the action.
const opAdmin = 6

// These are the actions of an opAdmin operation. The strings are part of the log format.
const (
	adminSetUser     = "set"
	adminDelUsers    = "del"
	adminLoadUsers   = "load"
	adminImportUsers = "import"
	adminSettings    = "settings"
	adminFeed        = "feed" // the operation's name field holds a FeedWish
	adminShared      = "common"
)

// addAdminOp adds an opAdmin, which changes state outside the databases, such as users or settings. base describes the
// state on which the change is based, and words holds the arguments of the action.
func (b *BatchWriter) addAdminOp(action, name string, base, words []string) {
	b.beginOp(opAdmin)
	// Force an fsync, so that a power loss neither restores a revoked permission nor leaves nodes with different
	// settings.
	b.markForSync()
	for _, list := range [][]string{{action, name}, base, words} {
		b.putUint(uint64(len(list)))
		for _, w := range list {
			b.putBytes([]byte(w))
		}
	}
}

// words reads a count, followed by that many strings.
func (r *batchReader) words() (list []string) {
	for n := r.count(); n > 0 && r.err == nil; n-- {
		list = append(list, string(r.bytes()))
	}
	return list
}

// applyAdmin applies an operation of BatchWriter.addAdminOp, such as a change of users or settings. head holds the kind
// of change and a name, base describes the state on which the change is based, and words holds the arguments.
func (e *Engine) applyAdmin(r *batchReader, sink Sink, op int) {
	head, base, words := r.words(), r.words(), r.words()
	if len(head) != 2 {
		r.fail("change of users cut off")
	}
	if r.err != nil {
		return
	}

	reply := sink.Reply(op)
	// Only the first shard may change users and settings. The other shards receive copies through adminShared.
	if head[0] != adminFeed && head[0] != adminShared && !e.shared.tryBeginChange(reply) {
		return
	}

	// The arguments of a deferred call are evaluated here, so both calls get the values from before the change.
	isCommand := head[0] != adminRequirepass && head[0] != adminConfigure
	if isCommand {
		defer e.users.recordACLCommand(e.users)
	}
	if head[0] != adminFeed && head[0] != adminShared {
		defer e.recordFormerLines(e.settings.values, e.users, isCommand)
	}

	switch head[0] {
	case adminConfigure:
		e.applyConfigure(r, base, words, reply)
	case adminRequirepass:
		e.users.applyRequirepass(r, words, &e.lineHistory, reply)
	case adminSetUser:
		e.users.setRules(head[1], base, words, reply)
	case adminDelUsers:
		e.users.delete(words, reply)
	case adminLoadUsers:
		e.users.replaceAll(words, reply)
	case adminImportUsers:
		if UsersAdministered(&e.Gate) {
			reply.OK()
			return
		}
		e.users.replaceAll(words, reply)
	case adminFeed:
		e.feed.apply(FeedWish(head[1]))
		e.events.recomputeObservers()
		reply.OK()
	case adminShared:
		e.shared.apply(words, reply)
	case adminSettings:
		e.settings.apply(words)
		reply.OK()
	default:
		r.fail("change of users " + head[0])
	}
}
