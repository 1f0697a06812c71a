package core

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands on consumer groups.

const errGroupNeedsKey Error = "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may " +
	"want to use the MKSTREAM " +
	"option to create an empty stream automatically."

// xgroupOptions are those of XGROUP CREATE and SETID.
type xgroupOptions struct {
	mkstream bool
	read     int64
}

func (c *Call) parseXgroup(create bool) (o xgroupOptions, ok bool) {
	o.read = value.ReadUnknown
	for i := 5; i < len(c.Args); i++ {
		switch {
		case create && c.ArgIs(i, "mkstream"):
			o.mkstream = true
		case c.ArgIs(i, "entriesread") && i+1 < len(c.Args):
			i++
			if o.read, ok = c.ArgInt(i); !ok {
				return o, false
			}
			if o.read < 0 && o.read != value.ReadUnknown {
				c.Err("ERR value for ENTRIESREAD must be positive or -1")
				return o, false
			}
		default:
			c.subcommandSyntax()
			return o, false
		}
	}
	return o, true
}

// subcommandSyntax replies with the error for a subcommand whose arguments do
// not fit.
func (c *Call) subcommandSyntax() {
	name := string(cut(c.Args[1], 128))
	parent, _, _ := strings.Cut(c.Command().Name, "|")
	c.Err(Error(oneLine("ERR unknown subcommand or wrong number of arguments for '" + name + "'. Try " +
		strings.ToUpper(parent) + " HELP.")))
}

// argGroupID reads argument 4 as an ID; "$" is the last ID of s.
func (c *Call) argGroupID(s *value.Stream, loose bool) (value.StreamID, bool) {
	b := c.Args[4]
	switch {
	case string(cut(b, len(b))) == "$":
		if s == nil {
			return value.StreamID{}, true
		}
		return s.Last, true
	case !loose:
		return c.argStreamID(4, 0)
	}
	id, ok := value.ParseLooseStreamID(b, 0)
	if !ok {
		c.Err(errStreamID)
	}
	return id, ok
}

var _ = command("xgroup|help", 2, Loading|Stale|CatStream, cmdHelp)
var _ = command("xgroup|create", -5, Write|DenyOOM|CatStream, cmdXgroupCreate, KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdXgroupCreate(c *Call) {
	o, ok := c.parseXgroup(true)
	if !ok {
		return
	}
	key := c.Args[2]
	s, ok := c.readStream(key)
	if !ok {
		return
	}
	if s == nil && !o.mkstream {
		c.Err(errGroupNeedsKey)
		return
	}
	if len(c.Args) > 8 {
		c.subcommandSyntax()
		return
	}
	last, ok := c.argGroupID(s, false)
	if !ok {
		return
	}
	if s != nil && s.Group(c.Args[3]) != nil {
		c.Err("BUSYGROUP Consumer Group name already exists")
		return
	}
	if s == nil {
		s = c.makeStream(key)
	} else {
		s = c.editStream(key)
	}
	s.AddGroup(c.Args[3], last, o.read)
	c.OK()
	c.Notify(NotifyStream, "xgroup-create", key)
}

// findGroup finds the stream and group that a subcommand of XGROUP names. If it
// returns false, it has replied with an error.
func (c *Call) findGroup() (s *value.Stream, g *value.StreamGroup, ok bool) {
	s, ok = c.readStream(c.Args[2])
	if !ok {
		return nil, nil, false
	}
	if s == nil {
		c.Err(errGroupNeedsKey)
		return nil, nil, false
	}
	if g = s.Group(c.Args[3]); g == nil {
		key, name := cut(c.Args[2], len(c.Args[2])), cut(c.Args[3], len(c.Args[3]))
		c.Err(Error(oneLine("NOGROUP No such consumer group '" + string(name) + "' for key name '" + string(key) +
			"'")))
		return nil, nil, false
	}
	return s, g, true
}

var _ = command("xgroup|setid", -5, Write|CatStream, cmdXgroupSetid, KeyAt(2, KeyRW|KeyUpdate)).verbatim()

func cmdXgroupSetid(c *Call) {
	o, ok := c.parseXgroup(false)
	if !ok {
		return
	}
	s, _, ok := c.findGroup()
	if !ok {
		return
	}
	if len(c.Args) != 5 && len(c.Args) != 7 {
		c.subcommandSyntax()
		return
	}
	last, ok := c.argGroupID(s, true)
	if !ok {
		return
	}
	s = c.editStream(c.Args[2])
	g := s.MutableGroup(s.Group(c.Args[3]))
	g.Last, g.Read = last, o.read
	c.OK()
	c.Notify(NotifyStream, "xgroup-setid", c.Args[2])
}

var _ = command("xgroup|destroy", 4, Write|CatStream, cmdXgroupDestroy, KeyAt(2, KeyRW|KeyDelete)).verbatim()

func cmdXgroupDestroy(c *Call) {
	key := c.Args[2]
	s, ok := c.readStream(key)
	switch {
	case !ok:
	case s == nil:
		c.Err(errGroupNeedsKey)
	case s.Group(c.Args[3]) == nil:
		c.Int(0)
	default:
		s = c.editStream(key)
		s.DropGroup(s.Group(c.Args[3]))
		c.Int(1)
		c.Signal(key) // calls blocked on the group end with an error
		c.Notify(NotifyStream, "xgroup-destroy", key)
	}
}

var _ = command("xgroup|createconsumer", 5, Write|DenyOOM|CatStream, cmdXgroupCreateconsumer,
	KeyAt(2, KeyRW|KeyInsert)).verbatim()

func cmdXgroupCreateconsumer(c *Call) {
	_, g, ok := c.findGroup()
	if !ok {
		return
	}
	if g.Consumer(c.Args[4]) != nil {
		c.Int(0)
		return
	}
	s := c.editStream(c.Args[2])
	s.AddConsumer(s.MutableGroup(s.Group(c.Args[3])), c.Args[4], c.NowMs())
	c.Int(1)
	c.Notify(NotifyStream, "xgroup-createconsumer", c.Args[2])
}

var _ = command("xgroup|delconsumer", 5, Write|CatStream, cmdXgroupDelconsumer, KeyAt(2, KeyRW|KeyDelete)).verbatim()

func cmdXgroupDelconsumer(c *Call) {
	_, g, ok := c.findGroup()
	if !ok {
		return
	}
	if g.Consumer(c.Args[4]) == nil {
		c.Int(0)
		return
	}
	s := c.editStream(c.Args[2])
	g = s.MutableGroup(s.Group(c.Args[3]))
	u := g.MutableConsumer(g.Consumer(c.Args[4]))
	pending := u.Pending.Len()
	for u.Pending.Len() > changeMax { // one by one, so that the entry can be suspended
		id, _ := u.Pending.Min()
		s.Acknowledge(g, id)
		c.did(2)
	}
	s.DropConsumer(g, u)
	c.Int(int64(pending))
	c.Notify(NotifyStream, "xgroup-delconsumer", c.Args[2])
}

var _ = command("xack", -4, Write|Fast|CatStream, cmdXack, KeyAt(1, KeyRW|KeyUpdate))

func cmdXack(c *Call) {
	s, ok := c.readStream(c.Args[1])
	if !ok {
		return
	}
	if s == nil || s.Group(c.Args[2]) == nil {
		c.Int(0)
		return
	}
	ids, ok := c.argStreamIDs(3, len(c.Args))
	if !ok {
		return
	}
	s = c.editStream(c.Args[1])
	g := s.MutableGroup(s.Group(c.Args[2]))
	n := int64(0)
	for _, id := range ids {
		if s.Acknowledge(g, id) {
			n++
		}
		c.did(2)
	}
	c.Int(n)
	if n > 0 {
		c.sendsItself()
	}
}
