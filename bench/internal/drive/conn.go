package drive

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/reactor"
)

// Conn is a RESP2 connection of a client.
type Conn struct {
	client  *Client
	socket  *reactor.Conn // nil after Close
	out, in []byte
	used    int    // the number of bytes of in that have been parsed
	pending int    // the number of requests whose replies have not been parsed
	last    string // the template of the latest request, for error messages
	word    []byte
	reply   Reply
}

// Reply holds the strings and numbers of a reply in order, without nulls and without the nesting of arrays. A Reply is
// valid until its client next waits on any connection.
type Reply [][]byte

// At returns element i, or an empty string if the reply is shorter.
func (r Reply) At(i int) string {
	if i >= len(r) {
		return ""
	}
	return string(r[i])
}

// Send queues a request. Single spaces separate the words of the template, and each question mark stands for the next
// argument, which must be an int or a string.
func (c *Conn) Send(template string, args ...any) {
	c.out = appendHeader(c.out, '*', strings.Count(template, " ")+1)
	for word := range strings.SplitSeq(template, " ") {
		c.word = c.word[:0]
		for {
			before, after, hasArgument := strings.Cut(word, "?")
			c.word = append(c.word, before...)
			if !hasArgument {
				break
			}
			if n, ok := args[0].(int); ok {
				c.word = strconv.AppendInt(c.word, int64(n), 10)
			} else {
				c.word = append(c.word, args[0].(string)...)
			}
			word, args = after, args[1:]
		}
		c.out = append(append(appendHeader(c.out, '$', len(c.word)), c.word...), '\r', '\n')
	}
	c.pending, c.last = c.pending+1, template
}

func appendHeader(out []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(out, kind), int64(n), 10), '\r', '\n')
}

// Flush starts to send the queued requests, and does not wait for their replies.
func (c *Conn) Flush() {
	if c.socket == nil || len(c.out) == 0 || c.client.pool.err != nil {
		return
	}
	n, err := c.socket.Write(c.out)
	c.client.Fail(err)
	c.out = append(c.out[:0], c.out[n:]...)
	c.socket.WantWrite(len(c.out) > 0)
}

// Wait sends the queued requests, waits for all outstanding replies, and returns the last one.
func (c *Conn) Wait() (last Reply) {
	for c.Flush(); c.pending > 0; c.pending-- {
		last = c.Next()
	}
	return last
}

// Do is Send followed by Wait.
func (c *Conn) Do(template string, args ...any) Reply {
	c.Send(template, args...)
	return c.Wait()
}

// Find is Do for a request that must find data. A null or empty reply fails the run, because a workload that misses
// its data would measure the wrong path.
func (c *Conn) Find(template string, args ...any) Reply {
	reply := c.Do(template, args...)
	if len(reply) == 0 {
		c.client.Fail(fmt.Errorf("%s found no data", template))
	}
	return reply
}

// Next waits for the next value from the server. Workloads call Next for pub/sub messages, which answer no request.
func (c *Conn) Next() Reply {
	for c.client.pool.err == nil {
		n, err := c.reply.parse(c.in[c.used:])
		switch {
		case err != nil:
			c.client.Fail(fmt.Errorf("in the pipeline that ends with %s: %w", c.last, err))
		case n > 0:
			c.used += n
			return c.reply
		default:
			c.client.yield(struct{}{})
		}
	}
	return nil
}

// Close closes the connection.
func (c *Conn) Close() {
	if c.socket != nil {
		c.client.Fail(c.socket.Close())
		c.socket = nil
	}
}

func (c *Conn) receive() {
	if c.socket == nil {
		return
	}
	buffer := c.client.pool.buffer
	n, err := c.socket.Read(buffer)
	c.client.Fail(err)
	c.in, c.used = append(append(c.in[:0], c.in[c.used:]...), buffer[:n]...), 0
}

// parse replaces r by the first reply in p, and returns its length in bytes, or 0 if the reply is incomplete. An error
// reply at any depth, such as inside the result of EXEC, is returned as a client.ReplyError.
func (r *Reply) parse(p []byte) (n int, err error) {
	*r = (*r)[:0]
	// The counter holds the number of values still to read, so that nested arrays need no recursion.
	for values := 1; values > 0; values-- {
		end := bytes.IndexByte(p[n:], '\n')
		if end < 0 {
			return 0, nil
		}
		if end < 2 {
			return 0, client.ErrReply
		}

		kind, text := p[n], p[n+1:n+end-1]
		n += end + 1
		switch kind {
		case '-':
			return 0, client.ReplyError(text)
		case '+', ':':
			*r = append(*r, text)
			continue
		}

		size, err := strconv.Atoi(string(text))
		switch {
		case err != nil || kind != '*' && kind != '$':
			return 0, client.ErrReply
		case size < 0: // null
		case kind == '*':
			values += size
		case size > len(p)-n-2:
			// The bulk string or its final CRLF has not arrived yet.
			return 0, nil
		default:
			*r, n = append(*r, p[n:n+size]), n+size+2
		}
	}
	return n, nil
}
