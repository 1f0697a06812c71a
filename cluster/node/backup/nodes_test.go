package backup

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// finderWithStatus returns a finder that is connected to a mock node with the ID "near". The mock replies to each RAFT
// STATUS with the next of statuses, and repeats the last one. A status has a line of names and values for each member.
func finderWithStatus(t *testing.T, statuses ...string) *finder {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	replyTo := func(subcommand string) []byte {
		switch subcommand {
		case "INFO":
			return client.AppendCommand(nil, "raft_node_id", "near")
		case "BACKUP": // The finder asks the node of another shard for its CPU time.
			return []byte(":0\r\n")
		}
		mu.Lock()
		defer mu.Unlock()
		members := strings.Split(statuses[0], "\n")
		if len(statuses) > 1 {
			statuses = statuses[1:]
		}
		reply := fmt.Appendf(nil, "*%d\r\n", len(members))
		for _, member := range members {
			reply = client.AppendCommand(reply, strings.Fields(member)...)
		}
		return reply
	}
	var served sync.WaitGroup
	served.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			served.Go(func() {
				defer conn.Close()
				for in := bufio.NewReader(conn); ; {
					request, err := client.ReadReply(in, replyMax)
					if err != nil {
						return // the finder has closed the connection
					}
					if _, err := conn.Write(replyTo(request.Elems[1].Str)); err != nil {
						t.Error(err)
					}
				}
			})
		}
	})
	t.Cleanup(func() {
		listener.Close()
		served.Wait()
	})
	f, err := newFinder(&access.Flags{}, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.close)
	return f
}

func TestBackupWaitsForTheLeaderOfAShard(t *testing.T) {
	t.Parallel()
	const (
		both      = "id near address a:1 shard 1 state up role leader\nid other address b:1 shard 2 "
		leads     = both + "state up role leader raft_applied_index 7"
		electing  = both + "state up role candidate raft_applied_index 5"
		unlimited = time.Hour
	)
	for _, test := range []struct {
		name     string
		statuses []string
		wait     time.Duration
		failure  string // a part of the error, or empty for success
		goal     uint64 // the index at which the backup of the last shard found would end
	}{
		{"busy leader", []string{both + "state silent role leader", leads}, unlimited, "", 7},
		{"election", []string{electing, electing, leads}, unlimited, "", 7},
		{"no quorum", []string{electing}, retryWait, "shard 2 has no leader", 5},
		{"shard down", []string{both + "state down role leader", leads}, unlimited, "shard 2 is not copied", 0},
		{"one shard", []string{"id near address a:1 state up role candidate", leads}, unlimited, "", 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			f := finderWithStatus(t, test.statuses...)
			f.leaderWait = test.wait
			list, _, err := f.find(t.Context())
			if (err == nil) != (test.failure == "") || !strings.Contains(fmt.Sprint(err), test.failure) {
				t.Fatalf("got the error %v, want %q", err, test.failure)
			}
			if goal := list[len(list)-1].goal; goal != test.goal {
				t.Errorf("the backup would end at entry %d, want %d", goal, test.goal)
			}
		})
	}
}
