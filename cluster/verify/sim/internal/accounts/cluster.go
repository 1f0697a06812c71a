package accounts

import (
	"math/rand/v2"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Cluster is the simulated cluster, as far as the clients of this package need it.
type Cluster interface {
	Now() time.Duration
	// Level returns the highest feature level that a running node uses.
	Level() int
	// NewConn returns an unopened connection and a source of random numbers for the client with the given number.
	NewConn(number int, received func(client.Value), dropped func()) (Conn, *rand.Rand)
	// List returns the elements that any node has in a list, separated by spaces.
	List(key string) string
	Failf(format string, args ...any)
}

// Conn is a client's connection to some node.
type Conn interface {
	// Connect connects to a random node, and then calls next, also after a failure.
	Connect(next func())
	HangUp()
	Send(commands ...[]string)
	// Then calls f after a while, unless Then is called again before that.
	Then(d time.Duration, f func())
	// Node returns the number and the state of the node. The number is 0 if the connection is not open, and the state
	// is nil if the node does not run.
	Node() (number int, state *engine.Engine)
}

// giveUpAfter is how long a client waits for a reply.
const giveUpAfter = 4 * time.Second

// talker is the base of the simulated clients, the administrator and the tenants. A talker holds the client's
// connection, the simulated cluster and the source of random numbers.
type talker struct {
	Conn
	cluster Cluster
	rand    *rand.Rand
}

func (t *talker) node() int {
	number, _ := t.Node()
	return number
}

// within returns a random time up to a limit.
func (t *talker) within(limit time.Duration) time.Duration {
	return time.Duration(1 + t.rand.Int64N(int64(limit)))
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }
