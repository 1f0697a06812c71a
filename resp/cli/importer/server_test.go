package importer

import (
	"errors"
	"fmt"
	"testing"
)

func TestImportFromARedisClusterFailsWhileSlotsMove(t *testing.T) {
	nodes := func(slots string) string {
		text := "b 127.0.0.1:2@3 master - 0 0 2 connected 100-16383\n" +
			"a 127.0.0.1:1@4 myself,master - 0 0 1 connected " + slots + "\n"
		return fmt.Sprintf("$%d\r\n%s\r\n", len(text), text)
	}
	const refusal = "-NOPERM no permission\r\n"
	// These are the replies to the requests for indexes, functions and the replication state.
	const others = "+raft\r\n-ERR unknown command\r\n" + "*0\r\n" + "+role:master\r\n"

	for _, tc := range []struct {
		name, before, after string
		want                error
	}{
		{"no resharding", nodes("0-99"), nodes("0-99"), nil},
		{"no permission", refusal, refusal, nil},
		{"an open slot", nodes("0-99 [7->-c]"), nodes("0-99 [7->-c]"), ErrMissing},
		{"a moved slot", nodes("0-99"), nodes("1-99"), ErrMissing},
		{"all slots have moved", nodes("0-99"), nodes(""), ErrMissing},
	} {
		m := replying(t, tc.before+others+tc.after)
		m.slots = []slotRange{{0, 99}}
		var err error
		if m.layout, err = m.askLayout(); err != nil {
			t.Fatal(err)
		}

		s := server{masters: []*master{m}}
		if err := s.read(&verifier{}); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}
