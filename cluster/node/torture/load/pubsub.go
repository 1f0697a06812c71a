package load

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

const (
	channels      = 2
	subscribers   = 3
	subscribedFor = 15 * time.Second
	silenceMax    = 10 * time.Second // a subscriber reconnects after this long without a message
)

func channel(i int) string { return fmt.Sprint("channel:", i) }

// subscribe receives messages at one node after the other, and checks their order (L4).
func (l *Load) subscribe(id int) {
	c := l.newClient(id)
	defer c.close()
	for !l.stopped() {
		if _, o := c.do("SUBSCRIBE", channel(0)); o != done {
			l.pause(10 * time.Millisecond)
			continue
		}
		l.listen(c)
	}
}

// listen receives messages for some time, or until Stop, and closes the connection.
func (l *Load) listen(c *client) {
	defer c.close()
	conn, ended := c.conn, make(chan struct{})
	defer close(ended)
	go func() {
		select {
		case <-l.stop: // publishers have stopped, so close the connection to unblock the read
			conn.Close()
		case <-ended:
		}
	}()
	last := map[string]int{}
	conn.Timeout = silenceMax
	err := conn.Send("SUBSCRIBE", channel(1))
	for until := time.Now().Add(subscribedFor); err == nil && time.Now().Before(until); {
		err = l.receive(c, last)
	}
}

func (l *Load) receive(c *client, last map[string]int) error {
	v, err := c.conn.Receive()
	if err != nil {
		return err
	}
	if len(v.Elems) != 3 || v.Elems[0].Str != "message" {
		return nil
	}
	l.plus(&l.report.Heard)
	name, message := v.Elems[1].Str, v.Elems[2].Str
	if !inOrder(last, name+" "+message) {
		l.problem("L4: %s: %s does not follow the last one of its connection: %v", name, message, last)
	}
	return nil
}

// inOrder reports whether a message, "publishing connection:number", is newer than the
// last one of the same connection.
func inOrder(last map[string]int, message string) bool {
	at := strings.LastIndexByte(message, ':')
	if at < 0 {
		return false
	}
	n, err := strconv.Atoi(message[at+1:])
	if err != nil || n <= last[message[:at]] {
		return false
	}
	last[message[:at]] = n
	return true
}
