package load

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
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
		if v, o := c.do("SUBSCRIBE", channel(0)); o != done {
			l.noteRefusal(v)
			l.pause(10 * time.Millisecond)
			continue
		}
		l.listen(c)
	}
}

// noteRefusal reports an error reply to SUBSCRIBE. A library such as ioredis subscribes once on each connection, so the
// error would leave it deaf. Redis, too, refuses SUBSCRIBE during a long script.
func (l *Load) noteRefusal(v respclient.Value) {
	if l.opt.Jobs > 0 && v.IsError() && !strings.HasPrefix(v.Str, "BUSY ") {
		l.problem("L4: a subscriber is left connected and deaf: %s", v.Str)
	}
}

// listen receives messages for some time, or until Stop, and closes the connection.
func (l *Load) listen(c *client) {
	defer c.close()
	conn := c.conn
	ended := make(chan struct{})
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
	if l.opt.Jobs > 0 && errors.Is(err, os.ErrDeadlineExceeded) {
		l.checkSilence(c)
	}
}

// checkSilence examines a subscription that has been silent for silenceMax, which an outage may explain. The subscriber
// is deaf if its node answers PING, and then stays silent again while many messages are published.
func (l *Load) checkSilence(c *client) {
	const many = 100
	if !c.getsPong() {
		return
	}

	before := l.Report().Published
	if _, err := c.conn.Receive(); !errors.Is(err, os.ErrDeadlineExceeded) {
		return
	}

	missed := l.Report().Published - before
	if c.getsPong() && missed >= many {
		l.problem("L4: a subscriber is left connected and deaf: it has got none of %d messages", missed)
	}
}

// getsPong sends PING on a subscribed connection, and reports whether the next reply is the pong.
func (c *client) getsPong() bool {
	v, err := c.conn.Do("PING")
	return err == nil && len(v.Elems) > 0 && v.Elems[0].Str == "pong"
}

func (l *Load) receive(c *client, last map[string]int) error {
	v, err := c.conn.Receive()
	if err != nil {
		return err
	}
	l.noteRefusal(v)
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
