package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/cmddocs"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// This file builds the replies of COMMAND INFO from the command table.

var flagNames = []struct {
	flag Flags
	name string
}{
	{Write, "write"}, {ReadOnly, "readonly"}, {DenyOOM, "denyoom"}, {Admin, "admin"}, {PubSub, "pubsub"},
	{NoScript, "noscript"}, {Blocking, "blocking"}, {Loading, "loading"}, {Stale, "stale"},
	{SkipMonitor, "skip_monitor"}, {SkipSlowlog, "skip_slowlog"}, {Asking, "asking"}, {Fast, "fast"},
	{NoAuth, "no_auth"}, {NoMandatoryKeys, "no_mandatory_keys"},
	{NoAsyncLoading, "no_async_loading"}, {NoMulti, "no_multi"}, {MovableKeys, "movablekeys"},
	{AllowBusy, "allow_busy"},
}

// Names lists the flags that COMMAND INFO shows, in Redis' order.
func (f Flags) Names() []string {
	var names []string
	for _, n := range flagNames {
		if f&n.flag != 0 {
			names = append(names, n.name)
		}
	}
	return names
}

// CategoryNames are the ACL categories' names without "@", in the order of the
// flags.
var CategoryNames = []string{
	"keyspace", "read", "write", "set", "sortedset", "list", "hash", "string", "bitmap", "hyperloglog", "geo",
	"stream", "pubsub", "admin", "fast", "slow", "blocking", "dangerous", "connection", "transaction", "scripting",
	"search", "json", "vectorset", "bloom",
}

// categoryAt returns the flag of CategoryNames[i]. The flags ascend from CatKeyspace until they reach the bits of
// package resp, and then descend from CatBloom.
func categoryAt(i int) Flags {
	if beyond := firstCategory + i - SessionFlags; beyond >= 0 {
		return CatBloom >> beyond
	}
	return CatKeyspace << i
}

// CategoryNamed returns the flag of the ACL category with the given name, or 0 for an unknown name.
func CategoryNamed(name string) Flags {
	for i, n := range CategoryNames {
		if strings.EqualFold(name, n) {
			return categoryAt(i)
		}
	}
	return 0
}

// categoryNames lists the categories without "@", in Redis' order.
func (f Flags) categoryNames() []string {
	var names []string
	for i, n := range CategoryNames {
		if f&categoryAt(i) != 0 {
			names = append(names, n)
		}
	}
	return names
}

// Categories returns the command's flags, plus the ACL categories that those flags imply, such as @write for Write.
func (c *Command) Categories() Flags {
	cat := c.Flags
	if c.Flags&Write != 0 {
		cat |= CatWrite
	}
	if c.Flags&ReadOnly != 0 && cat&CatScripting == 0 {
		cat |= CatRead
	}
	if c.Flags&Admin != 0 {
		cat |= CatAdmin | CatDangerous
	}
	if c.Flags&PubSub != 0 {
		cat |= CatPubSub
	}
	if c.Flags&Blocking != 0 {
		cat |= CatBlocking
	}
	if c.Flags&Fast != 0 {
		cat |= CatFast
	} else {
		cat |= CatSlow
	}
	return cat
}

var keyFlagNames = []struct {
	flag KeyFlags
	name string
}{
	{KeyRO, "RO"}, {KeyRW, "RW"}, {KeyOW, "OW"}, {KeyRM, "RM"}, {KeyAccess, "access"}, {KeyUpdate, "update"},
	{KeyInsert, "insert"}, {KeyDelete, "delete"}, {KeyNotKey, "not_key"}, {KeyIncomplete, "incomplete"},
	{KeyVariable, "variable_flags"},
}

// Names lists the flags in Redis' order.
func (f KeyFlags) Names() []string {
	var names []string
	for _, n := range keyFlagNames {
		if f&n.flag != 0 {
			names = append(names, n.name)
		}
	}
	return names
}

// KeyRange returns the legacy key positions of COMMAND INFO: first key, last key and step. A negative last counts from
// the end. All results are 0 if the keys do not form such a range.
func (c *Command) KeyRange() (first, last, step int) {
	if len(c.Keys) == 1 {
		if k := &c.Keys[0]; k.isRange() {
			return k.Index, k.lastAbsolute(), k.Step
		}
	}

	// Several specs form one range only if each has the step 1 and begins directly after the previous spec.
	const none = int(^uint(0) >> 1)
	first = none
	for i := range c.Keys {
		k := &c.Keys[i]
		if !k.isRange() {
			continue
		}
		if k.Step != 1 || last != 0 && last != k.Index-1 {
			return 0, 0, 0
		}
		first = min(first, k.Index)
		// A negative last counts from the end and so is larger than any other.
		last = int(int32(max(uint32(last), uint32(k.lastAbsolute()))))
	}
	if first == none {
		return 0, 0, 0
	}
	return first, last, 1
}

// isRange reports whether the keys form a range of arguments that starts at a fixed position.
func (k *KeySpec) isRange() bool { return !k.Unknown && k.Keyword == "" && !k.KeyNum }

// lastAbsolute returns the position of the last key among all arguments. A negative result counts from the end.
func (k *KeySpec) lastAbsolute() int {
	if k.Last >= 0 {
		return k.Index + k.Last
	}
	return k.Last
}

// ReplyInfo writes the command's entry in a COMMAND INFO reply.
func (c *Command) ReplyInfo(r Reply) {
	doc := c.Doc()
	first, last, step := c.KeyRange()

	r.Array(10)
	r.BulkString(c.Name)
	r.Int(int64(c.Arity))
	cmddocs.ReplyNames(r, "", c.Flags.Names())
	r.Int(int64(first))
	r.Int(int64(last))
	r.Int(int64(step))
	cmddocs.ReplyNames(r, "@", c.Categories().categoryNames())

	r.Set(len(doc.Tips))
	for _, t := range doc.Tips {
		r.BulkString(t)
	}

	r.Set(len(c.Keys))
	for i := range c.Keys {
		note := ""
		// The notes belong to the last key specs.
		if n := i - (len(c.Keys) - len(doc.KeyNotes)); n >= 0 {
			note = doc.KeyNotes[n]
		}
		c.Keys[i].reply(r, note)
	}

	if len(c.Sub) == 0 {
		r.Set(0) // Redis sends a set if there are no subcommands, and an array otherwise
		return
	}
	r.Array(len(c.Sub))
	for _, sub := range c.Sub {
		sub.ReplyInfo(r)
	}
}

// reply writes one key specification of COMMAND INFO. begin_search says where the search for keys starts, and find_keys
// says which arguments from that position on are keys.
func (k *KeySpec) reply(r Reply, note string) {
	beginSearch := keySearch("index", docField("index", k.Index))
	switch {
	case k.Unknown:
		beginSearch = keySearch("unknown")
	case k.Keyword != "":
		beginSearch = keySearch("keyword", docField("keyword", k.Keyword), docField("startfrom", k.From))
	}
	findKeys := keySearch("range", docField("lastkey", k.Last), docField("keystep", k.Step), docField("limit", k.Limit))
	switch {
	case k.Unknown:
		findKeys = beginSearch
	case k.KeyNum:
		findKeys = keySearch("keynum", docField("keynumidx", k.KeyNumIndex), docField("firstkey", k.FirstKey),
			docField("keystep", k.Step))
	}
	cmddocs.ReplyPairs(r, docField("notes", note), docField("flags", k.Flags.Names()),
		docField("begin_search", beginSearch),
		docField("find_keys", findKeys))
}

// keySearch returns the begin_search or find_keys map of a key specification in COMMAND INFO.
func keySearch(kind string, spec ...cmddocs.Pair) []cmddocs.Pair {
	return []cmddocs.Pair{docField("type", kind), docField("spec", spec)}
}

func docField(name string, value any) cmddocs.Pair { return cmddocs.Pair{Name: name, Value: value} }

// HandleHelp implements the HELP subcommand of any command. Older feature levels keep their old help texts, because a
// script can store the reply in a key.
func HandleHelp(c *Call) {
	if c.e.entry.level < feature.RewordedHelp {
		cmddocs.ReplyHelpOfLevel4(c, c.Args[0])
		return
	}
	cmddocs.ReplyHelp(c, c.Args[0])
}

// Doc is the command's entry in commands.txt.
func (c *Command) Doc() *cmddocs.Doc {
	if d := cmddocs.Find(c.Name); d != nil {
		return d
	}
	return &cmddocs.Doc{}
}

// ReplyDocs writes the command's entry in a COMMAND DOCS reply: the full name, followed by the documentation map.
func (c *Command) ReplyDocs(r Reply) {
	isPattern := make([]bool, len(c.Keys))
	for i := range c.Keys {
		isPattern[i] = c.Keys[i].isPattern()
	}
	// sub stays nil, or becomes the function that writes the documentation of the subcommands.
	var sub any
	if len(c.Sub) > 0 {
		sub = func() {
			r.Map(len(c.Sub))
			for _, sub := range c.Sub {
				sub.ReplyDocs(r)
			}
		}
	}
	r.BulkString(c.Name)
	cmddocs.ReplyDocs(r, c.Doc(), isPattern, sub)
}
