package core

import (
	"fmt"
	"testing"
)

// transactionRounds is the number of consecutive log entries in which a test repeats its transaction.
const transactionRounds = 8

func TestTransactionWritesAllItsKeys(t *testing.T) {
	n := newNode(t)

	for range transactionRounds {
		n.exec(nil, Queued{Args: args("RPUSH a x")}, Queued{Args: args("RPUSH b x")})
	}

	n.want("LLEN a", fmt.Sprint(":", transactionRounds))
	n.want("LLEN b", fmt.Sprint(":", transactionRounds))
}

func TestTransactionReadsItsOwnWrites(t *testing.T) {
	n := newNode(t)

	for i := 1; i <= transactionRounds; i++ {
		got := n.exec(nil, Queued{Args: args(fmt.Sprint("RPUSH list ", i))}, Queued{Args: args("LRANGE list -1 -1")})
		if want := fmt.Sprintf("*2 :%d *1 $1 %[1]d", i); got != want {
			t.Errorf("the read misses the write before it: got %q, want %q", got, want)
		}
	}
}

func TestWatchSeesChangesOfCollections(t *testing.T) {
	for _, write := range []string{"RPUSH k ", "SADD k ", "HSET k field ", "ZADD k 1 ", "XADD k * field "} {
		n := newNode(t)
		n.doInDB(0, write+"a")
		watches := []Watch{{Key: []byte("k"), Index: n.e.Applied()}}

		n.doInDB(0, write+"b")

		if got := n.exec(watches, Queued{Args: args("SET x 1")}); got != "*-1" {
			t.Errorf("EXEC after %sb: got %q, want an abort", write, got)
		}
	}
}
