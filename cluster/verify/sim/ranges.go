package sim

import (
	"bufio"
	"bytes"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// ranger is a client that sends one RANGE command to a node, after all writers have stopped.
type ranger struct {
	w     *world
	p     *proc
	sock  *socket
	args  []string
	in    []byte
	reply *respclient.Value
}

// compareRanges sends each node a RANGE command with a random direction and count, and compares the reply with the
// leaders' data.
func (w *world) compareRanges() {
	if !w.sessions || w.updates {
		return
	}
	r := w.rng("ranges", 0)
	for _, p := range w.load.procs() {
		before := w.keys()
		c := &ranger{w: w, p: p, args: []string{"RANGE", "-", "+", "VALUES", "COUNT", strconv.Itoa(1 + r.IntN(len(before)+1))}}
		if r.IntN(2) == 0 {
			c.args = append(c.args, "REV")
			c.args[1], c.args[2] = "+", "-"
		}
		c.ask()
		w.until("a reply to RANGE", readLimit, func() bool { return c.reply != nil })
		c.sock.Close()
		c.compare(before, w.keys())
	}
}

// keys returns all keys of database 0 with their values. A value that is not a string is replaced by a placeholder.
func (w *world) keys() map[string]string {
	keys := map[string]string{}
	for _, b := range w.withSessions() {
		if l := w.leader(b.group); l != nil {
			e := l.machines[b.group].state()
			var out answer
			e.View(0, engine.Lookup([]byte("keys")), bytesOf("KEYS", "*"), 0, &out, 0)
			for _, key := range out.parts[1:] {
				keys[key] = unseen
				if view(e, "TYPE", key) == "+string" {
					keys[key] = view(e, "GET", key)
				}
			}
		}
	}
	return keys
}

func (c *ranger) ask() {
	c.w.net.connect(c.w.outside, c.p, c.p.acceptClient, func(s *socket, err error) socketHandler {
		if err != nil {
			c.w.failf("node %d is well, and accepts no client: %v", c.p.i, err)
		}
		c.sock = s
		c.w.after(0, func() { s.Write(respclient.AppendCommand(nil, c.args...)) }) // without a reply, the run fails
		return c
	})
}

// compare checks the RANGE reply against the keys that existed before and after the request. The two sets differ if a
// key expired meanwhile.
func (c *ranger) compare(before, after map[string]string) {
	// The arguments are RANGE from to VALUES COUNT limit [REV], and the reply alternates keys and values.
	reverse := c.args[1] == "+"
	count := 0
	last := ""
	seen := map[string]bool{}
	for i := 0; i+1 < len(c.reply.Elems); i += 2 {
		key, value := c.reply.Elems[i].Str, c.reply.Elems[i+1].Str
		if c.reply.Elems[i+1].Null {
			value = unseen
		} else if strings.HasPrefix(key, "lock") { // another client may have acquired the lock meanwhile
			value = before[key]
		}

		isOutOfOrder := count > 0 && (key > last) == reverse
		if was, known := before[key]; !known || was != value || isOutOfOrder {
			c.w.failf("node %d replies to %q with %q after %q, which is not so", c.p.i, c.args, key, last)
		}

		last = key
		seen[key] = true
		count++
	}

	limit, _ := strconv.Atoi(c.args[5])
	for key := range after {
		// A full reply may omit only the keys beyond its last key.
		belongsInReply := count < limit || (key > last) == reverse
		if !seen[key] && belongsInReply {
			c.w.failf("node %d replies to %q without %q", c.p.i, c.args, key)
		}
	}
	if count > limit || c.reply.IsError() {
		c.w.failf("node %d replies to %q with %d keys %s", c.p.i, c.args, count, c.reply.Str)
	}
}

// Readable implements socketHandler.
func (c *ranger) Readable() {
	var buf [16 << 10]byte
	for c.reply == nil {
		n, err := c.sock.Read(buf[:])
		c.in = append(c.in, buf[:n]...)
		if v, fault := respclient.ReadReply(bufio.NewReader(bytes.NewReader(c.in)), 0); fault == nil {
			c.reply = &v
		}
		if n == 0 || err != nil {
			return
		}
	}
}

// Writable implements socketHandler.
func (c *ranger) Writable() {}

// Closed implements socketHandler.
func (c *ranger) Closed() {}
