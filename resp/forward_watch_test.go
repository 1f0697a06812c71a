package resp

import (
	"strings"
	"testing"
)

// What was watched at another shard is forgotten there when the session breaks, or when the database leaves. No
// transaction runs without it.
func TestExecAbortsAfterForwardedWatchIsLost(t *testing.T) {
	for _, c := range []struct {
		name, want string
		commands   []string
		happens    func(s *shardPair)
	}{
		{"the session breaks", "+OK\r\n+QUEUED\r\n*-1\r\n", []string{"MULTI", "GET a", "EXEC"}, func(s *shardPair) {
			for _, p := range s.pipes {
				p.in = nil
				p.closed = true
			}
			s.pipes[0].owner.Closed()
		}},
		{"the database leaves", "+OK\r\n+QUEUED\r\n*-1\r\n", []string{"MULTI", "INCR a", "EXEC"}, func(s *shardPair) {
			s.leave(s.far, 3)
			s.place(3, 1)
		}},
		{"the database leaves, inside ONCE", "+OK\r\n+QUEUED\r\n+QUEUED\r\n-" + string(errOnceMoved) + "\r\n",
			[]string{"MULTI", "ONCE", "INCR a", "EXEC"}, func(s *shardPair) {
				s.leave(s.far, 3)
				s.place(3, 1)
			}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newShardPair(t)
			client, other := s.here.dial(), s.far.dial()
			s.expect(client, "+OK\r\n+OK\r\n", "SELECT 3", "SET a 1")
			client.send("ONCE", "NEW")
			s.rest(client)
			session := strings.Fields(client.got())[1]
			s.expect(client, "+OK\r\n", "WATCH a")
			other.send("SELECT", "3")
			other.send("SET", "a", "2")
			s.far.turn(other)
			for _, line := range c.commands {
				if line == "ONCE" {
					client.send("ONCE", session, "1")
					continue
				}
				client.send(strings.Fields(line)...)
			}
			s.here.turn(client)
			c.happens(s)
			s.expect(client, c.want)
		})
	}
}
