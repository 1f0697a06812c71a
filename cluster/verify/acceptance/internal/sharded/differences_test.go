package sharded

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// circumstances is the state of a cluster on which the permitted differences depend.
type circumstances struct {
	isSharded     bool
	isPartitioned bool
	hasMoves      bool // Data has moved since the cluster last settled.
}

// difference is a reply that a sharded cluster may give, although one server would not. A difference without a reply
// concerns the order of events.
type difference struct {
	sentence string // the text in docs/operate/sharding.md that tells users of the difference
	reply    *regexp.Regexp
	applies  func(call, circumstances) bool
	effect   effect
}

// effect says whether a call has run although its reply differs.
type effect int

const (
	noEffect effect = iota
	unknownEffect
	fullEffect
)

// differences lists every difference that the tests permit.
var differences = []difference{
	{
		sentence: "A command or transaction that needs databases on two shards, such as `SWAPDB`, " +
			"fails with `-CROSSSLOT`.",
		reply:   errorReply("CROSSSLOT"),
		applies: func(c call, _ circumstances) bool { return len(c.databases()) > 1 },
	},
	{
		sentence: "all keys of one command, transaction or script in database 0 must have the same hash slot, " +
			"or the reply is `-CROSSSLOT`.",
		reply:   errorReply("CROSSSLOT"),
		applies: func(c call, in circumstances) bool { return in.isPartitioned && len(c.hashTags()) > 1 },
	},
	{
		sentence: "Inside `MULTI` and scripts, these commands get `-CROSSSLOT` unless one shard has all slots.",
		reply:    errorReply("CROSSSLOT"),
		applies: func(c call, in circumstances) bool {
			return in.isPartitioned && slices.Contains(c.databases(), 0) && c.nests("DBSIZE", "FLUSHDB")
		},
	},
	{
		sentence: "Inside `MULTI` and scripts, `FLUSHALL` gets `-CROSSSLOT` " +
			"unless one shard has all databases and slots.",
		reply:   errorReply("CROSSSLOT"),
		applies: func(c call, _ circumstances) bool { return c.nests("FLUSHALL") },
	},
	{
		sentence: "In those cases, `EVALSHA` may return `-NOSCRIPT` for other keys, or after a move.",
		reply:    errorReply("NOSCRIPT"),
		applies:  func(c call, _ circumstances) bool { return slices.Contains(c.command, loadedElsewhere) },
	},
	{
		sentence: "`EXEC` may return null although no watched key changed: after a move, " +
			"or if `AUTH` or `HELLO` follows `WATCH`.",
		reply: regexp.MustCompile(`^\(nil\)`),
		applies: func(c call, in circumstances) bool {
			return len(c.watches) > 0 && (in.hasMoves || c.hasSetupAfterWatch)
		},
	},
	{
		sentence: "A transaction for another shard cannot contain `AUTH`, `HELLO`,",
		reply:    errorReply("EXECABORT .* a transaction for another shard cannot change"),
		applies:  func(c call, _ circumstances) bool { return c.nests("AUTH", "HELLO") },
	},
	{
		sentence: "After `-UNCERTAIN`, some keys may remain, so flush again.",
		reply:    errorReply("UNCERTAIN"),
		applies: func(c call, in circumstances) bool {
			return in.hasMoves && c.withoutOnce().isAny("FLUSHALL", "FLUSHDB")
		},
		effect: unknownEffect,
	},
	{
		sentence: "After a move, the retry of a flush inside `ONCE` can get `-NOREPLY`.",
		reply:    errorReply("NOREPLY"),
		applies: func(c call, in circumstances) bool {
			return in.hasMoves && c.isRetry && c.withoutOnce().isAny("FLUSHALL", "FLUSHDB")
		},
	},
	{
		sentence: "if a later command of the pipeline may have run first, a command gets `-MASTERDOWN`",
		reply:    errorReply("MASTERDOWN the command was not applied, because its database moved"),
		applies:  func(_ call, in circumstances) bool { return in.hasMoves },
	},
	{
		sentence: "A move can change the `OBJECT ENCODING` of a key.",
		reply:    regexp.MustCompile(`^"\w+"`),
		applies:  func(c call, in circumstances) bool { return in.hasMoves && c.is("OBJECT", "ENCODING") },
	},
	{
		sentence: "`CLIENT KILL` and `CLIENT UNBLOCK` can reply 0 although they take effect, " +
			"if the other client's node needs more than 100 ms to answer.",
		reply: regexp.MustCompile(`^\(integer\) 0`),
		applies: func(c call, _ circumstances) bool {
			return (c.is("CLIENT", "KILL") || c.is("CLIENT", "UNBLOCK")) && c.duration >= 100*time.Millisecond
		},
		effect: fullEffect,
	},
	{
		// See run.serveQueue.
		sentence: "A blocked call keeps its stream position and the rest of its timeout, " +
			"but not its place among the clients that wait for the same key.",
	},
	{
		// See sessionBackend.isAnotherBlocked.
		sentence: "A move runs a blocked call again, so the call can then notice a change that had not woken it",
	},
	{
		// See conn.takePush.
		sentence: "A message that a transaction or script publishes on another shard " +
			"can arrive after a later message of the same client.",
	},
	{
		// See run.compareMessages.
		sentence: "Commands for different databases or hash slots in one pipeline run in parallel.",
	},
}

func errorReply(prefix string) *regexp.Regexp { return regexp.MustCompile(`^\(error\) ` + prefix) }

// permitted returns the difference that explains the reply of a call, or nil.
func permitted(c call, in circumstances) *difference {
	if !in.isSharded || len(c.reply.Elems) > 0 || len(c.reply.Str) > 1000 {
		return nil
	}
	text := c.reply.String()
	for i, d := range differences {
		if d.reply != nil && d.reply.MatchString(text) && d.applies(c, in) {
			return &differences[i]
		}
	}
	return nil
}

func TestManualListsEveryPermittedDifference(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/operate/sharding.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range differences {
		if !strings.Contains(string(page), d.sentence) {
			t.Errorf("sharding.md lacks the sentence of a difference that the tests permit: %s", d.sentence)
		}
	}
}
