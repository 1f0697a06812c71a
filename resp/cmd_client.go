package resp

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// ofOwnSession is the flags of the subcommands that concern nothing but the requests to come on their connection.
const ofOwnSession = anytime | engine.NoScript | engine.CatConnection | duringPause | light

var _ = sessionCommand("client|id", 2, ofOwnSession, cmdClientID).withoutSession(nil)

func cmdClientID(c *Conn, _ [][]byte, r engine.Reply) { r.Int(int64(c.id)) }

var _ = sessionCommand("client|info", 2, anytime|engine.NoScript|engine.CatConnection|duringPause, cmdClientInfo)

func cmdClientInfo(c *Conn, _ [][]byte, r engine.Reply) {
	r.Verbatim("txt", []byte(c.describe()+"\n"))
}

var _ = sessionCommand("client|getname", 2, ofOwnSession, cmdClientGetname)

func cmdClientGetname(c *Conn, _ [][]byte, r engine.Reply) {
	if c.name == "" {
		r.Null()
		return
	}
	r.BulkString(c.name)
}

var _ = sessionCommand("client|setname", 3, ofOwnSession, cmdClientSetname).
	atSentinel(forAll)

func cmdClientSetname(c *Conn, args [][]byte, r engine.Reply) {
	if !validName(args[2]) {
		r.Err(errNameChars)
		return
	}
	c.name = string(args[2])
	r.OK()
}

var _ = sessionCommand("client|setinfo", 4, ofOwnSession, cmdClientSetinfo).
	atSentinel(forAll)

func cmdClientSetinfo(c *Conn, args [][]byte, r engine.Reply) {
	var field *string
	switch {
	case engine.EqualFold(args[2], "lib-name"):
		field = &c.libName
	case engine.EqualFold(args[2], "lib-ver"):
		field = &c.libVer
	default:
		r.Err(engine.Error(fmt.Sprintf("ERR Unrecognized option '%s'", clip(args[2]))))
		return
	}
	if !validName(args[3]) {
		r.Err(engine.Error("ERR " + string(args[2]) + " cannot contain spaces, newlines or special characters."))
		return
	}
	*field = string(args[3])
	r.OK()
}

// clientType returns a filter for a type of clients. Other nodes connect to a
// port of their own, and no client is a master.
func clientType(arg []byte) (of func(c *Conn) bool, e engine.Error) {
	switch strings.ToLower(string(clip(arg))) {
	case "normal":
		return func(c *Conn) bool { return !c.subs.Active() && !c.isReplica() }, ""
	case "pubsub":
		return func(c *Conn) bool { return c.subs.Active() }, ""
	case "replica", "slave":
		return (*Conn).isReplica, ""
	case "master":
		return func(*Conn) bool { return false }, ""
	}
	return nil, engine.Error(fmt.Sprintf("ERR Unknown client type '%s'", clip(arg)))
}

var _ = sessionCommand("client|list", -2, admin|engine.CatConnection|duringPause, cmdClientList).
	onAllNodes(answerClientList)

func cmdClientList(c *Conn, args [][]byte, r engine.Reply) {
	wanted, e := parseClientList(args[2:])
	if e != "" {
		r.Err(e)
		return
	}
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		parts := append(c.srv.clients.list(wanted), slices.Concat(replies...)...)
		r.Verbatim("txt", []byte(strings.Join(parts, "")))
	})
}

func answerClientList(s *Server, args [][]byte) []string {
	wanted, e := parseClientList(args[2:])
	if e != "" {
		return nil
	}
	return s.clients.list(wanted)
}

// parseClientList returns a filter for the clients that CLIENT LIST shows.
func parseClientList(args [][]byte) (wanted func(*Conn) bool, e engine.Error) {
	switch {
	case len(args) == 0:
		return func(*Conn) bool { return true }, ""
	case len(args) == 2 && engine.EqualFold(args[0], "type"):
		return clientType(args[1])
	case len(args) > 1 && engine.EqualFold(args[0], "id"):
		ids := map[uint64]bool{}
		for _, a := range args[1:] {
			id, ok := value.ParseInt(a)
			if !ok {
				return nil, "ERR Invalid client ID"
			}
			ids[uint64(id)] = true
		}
		return func(c *Conn) bool { return ids[c.id] }, ""
	}
	return nil, engine.ErrSyntax
}

// list returns a line for each client of this node that is wanted, in parts of some size.
func (l *clients) list(wanted func(*Conn) bool) (parts []string) {
	var lines []byte
	l.each(func(c *Conn) {
		if c.face != Far && wanted(c) {
			lines = append(c.appendDescription(lines), '\n')
		}
		if len(lines) >= replyPiece {
			parts, lines = append(parts, string(lines)), lines[:0]
		}
	})
	return append(parts, string(lines))
}

// clientFilter holds the filters of CLIENT KILL.
type clientFilter struct {
	id          uint64
	addr, laddr string
	user        string
	of          func(c *Conn) bool // of the type asked for; nil: any
	skipMe      bool
	minAge      time.Duration
}

func (f *clientFilter) matches(x, me *Conn) bool {
	switch {
	case f.of != nil && !f.of(x), f.skipMe && x == me, f.id != 0 && x.id != f.id:
		return false
	case x.srv.now.Mono-x.created < f.minAge:
		return false
	case f.user != "" && x.userName != f.user:
		return false
	case f.addr != "" && x.sock.RemoteAddr() != f.addr, f.laddr != "" && x.sock.LocalAddr() != f.laddr:
		return false
	}
	return true
}

var _ = sessionCommand("client|kill", -3, admin|engine.CatConnection|duringPause, cmdClientKill).
	onAllNodes(answerClientKill)

func cmdClientKill(c *Conn, args [][]byte, r engine.Reply) {
	f, e := parseClientKill(c.srv, args[2:])
	if e != "" {
		r.Err(e)
		return
	}
	killed := c.srv.clients.kill(&f, c)
	reply := func(r engine.Reply, replies [][]string) {
		for _, other := range replies {
			killed += sum(other)
		}
		switch {
		case len(args) > 3:
			r.Int(int64(killed))
		case killed == 0:
			r.Err("ERR No such client")
		default:
			r.OK()
		}
	}
	if killed > 0 && (f.id != 0 || len(args) == 3) { // there is one at most
		reply(r, nil)
		return
	}
	c.askOthers(args, r, reply)
}

func answerClientKill(s *Server, args [][]byte) []string {
	f, e := parseClientKill(s, args[2:])
	if e != "" {
		return nil
	}
	return []string{strconv.Itoa(s.clients.kill(&f, nil))}
}

// sum adds the numbers that another node has replied.
func sum(texts []string) (total int) {
	for _, t := range texts {
		n, _ := strconv.Atoi(t) // 0 for what no node sends
		total += n
	}
	return total
}

// kill closes the connections of this node that the filter matches, and returns how many. That of
// me is closed after its reply.
func (l *clients) kill(f *clientFilter, me *Conn) (killed int) {
	for _, c := range slices.Clone(l.order) { // closing takes some out
		switch {
		case c.closed || c.face == Far || !f.matches(c, me): // one for a client of another node ends with that client
			continue
		case c == me:
			c.closeAfterReply = true
		default:
			c.kill()
		}
		killed++
	}
	return killed
}

// parseClientKill reads the address of one connection, or filters.
func parseClientKill(s *Server, args [][]byte) (f clientFilter, e engine.Error) {
	if len(args) == 1 {
		return clientFilter{addr: string(args[0])}, ""
	}
	f.skipMe = true
	return f, f.parse(s, args)
}

func (f *clientFilter) parse(s *Server, args [][]byte) engine.Error {
	if len(args)%2 != 0 {
		return engine.ErrSyntax
	}
	for ; len(args) > 0; args = args[2:] {
		v := args[1]
		switch strings.ToLower(string(clip(args[0]))) {
		case "id":
			id, ok := value.ParseInt(v)
			if !ok || id < 1 {
				return "ERR client-id should be greater than 0"
			}
			f.id = uint64(id)
		case "addr":
			f.addr = string(v)
		case "laddr":
			f.laddr = string(v)
		case "type":
			of, e := clientType(v)
			if e != "" {
				return e
			}
			f.of = of
		case "user":
			if f.user = string(v); s.access.users.Named(f.user) == nil {
				return engine.Error(oneLine(fmt.Sprintf("ERR No such user '%s'", clip(v))))
			}
		case "maxage":
			seconds, ok := value.ParseInt(v)
			if !ok || seconds < 1 || seconds > int64(math.MaxInt64/time.Second) {
				return "ERR maxage is not an integer or out of range"
			}
			f.minAge = time.Duration(seconds) * time.Second
		case "skipme":
			switch {
			case engine.EqualFold(v, "yes"):
				f.skipMe = true
			case engine.EqualFold(v, "no"):
				f.skipMe = false
			default:
				return engine.ErrSyntax
			}
		default:
			return engine.ErrSyntax
		}
	}
	return ""
}

// onOff reads ON or OFF.
func onOff(arg []byte) (on, ok bool) {
	return engine.EqualFold(arg, "on"), engine.EqualFold(arg, "on") || engine.EqualFold(arg, "off")
}

var _ = sessionCommand("client|no-evict", 3, ofOwnSession|engine.Admin, cmdClientNoEvict)

func cmdClientNoEvict(c *Conn, args [][]byte, r engine.Reply) {
	setSwitch(c, &c.noEvict, args[2], r)
}

var _ = sessionCommand("client|no-touch", 3, ofOwnSession, cmdClientNoTouch)

func cmdClientNoTouch(c *Conn, args [][]byte, r engine.Reply) {
	setSwitch(c, &c.noTouch, args[2], r)
}

func setSwitch(c *Conn, to *bool, arg []byte, r engine.Reply) {
	on, ok := onOff(arg)
	if !ok {
		r.Err(engine.ErrSyntax)
		return
	}
	*to = on
	r.OK()
}

var _ = sessionCommand("client|capa", -3, ofOwnSession, cmdClientCapa)

// cmdClientCapa needs to know none of the client's capabilities: no node sends redirections.
func cmdClientCapa(_ *Conn, _ [][]byte, r engine.Reply) { r.OK() }

var _ = sessionCommand("client|reply", 3, ofOwnSession, cmdClientReply)

// cmdClientReply replies OK to ON, and nothing to OFF and SKIP.
func cmdClientReply(c *Conn, args [][]byte, r engine.Reply) {
	switch {
	case engine.EqualFold(args[2], "on"):
		c.replyOff, c.skip = false, skipNone
		r.OK()
	case engine.EqualFold(args[2], "off"):
		c.replyOff = true
	case engine.EqualFold(args[2], "skip"):
		if !c.replyOff {
			c.skip = skipNext
		}
	default:
		r.Err(engine.ErrSyntax)
	}
}

var _ = sessionCommand("client|pause", -3, admin|engine.CatConnection|duringPause, cmdClientPause).
	onAllNodes(answerClientPause)

func cmdClientPause(c *Conn, args [][]byte, r engine.Reply) {
	d, all, e := parseClientPause(args)
	if e != "" {
		r.Err(e)
		return
	}
	c.srv.pause.start(d, all)
	c.askOthers(args, r, replyOK)
}

// replyOK replies to a command to which the other nodes have nothing to add.
func replyOK(r engine.Reply, _ [][]string) { r.OK() }

func answerClientPause(s *Server, args [][]byte) []string {
	if d, all, e := parseClientPause(args); e == "" {
		s.pause.start(d, all)
	}
	return nil
}

func parseClientPause(args [][]byte) (d time.Duration, all bool, e engine.Error) {
	all = true
	if len(args) == 4 {
		switch {
		case engine.EqualFold(args[3], "write"):
			all = false
		case !engine.EqualFold(args[3], "all"):
			return 0, false, "ERR CLIENT PAUSE mode must be WRITE or ALL"
		}
	}
	d, e = parseTimeout(args[2])
	return d, all, e
}

var _ = sessionCommand("client|unpause", 2, admin|engine.CatConnection|duringPause, cmdClientUnpause).
	onAllNodes(answerClientUnpause)

func cmdClientUnpause(c *Conn, args [][]byte, r engine.Reply) {
	c.srv.pause.end()
	c.askOthers(args, r, replyOK)
}

func answerClientUnpause(s *Server, _ [][]byte) []string {
	s.pause.end()
	return nil
}
