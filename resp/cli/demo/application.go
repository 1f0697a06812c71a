package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	counterKey = "demo:counter"
	// failoverMax is how long the application waits for a reply after a node has stopped. An election is much shorter.
	failoverMax = 20 * time.Second
)

// application is a client that knows all nodes. It writes once at the start and once after each failure, and is idle
// otherwise, so that MONITOR and the console show only the user's own commands.
type application struct {
	db    *client.Client
	nodes []*child

	firstCount int64  // the result of the write at the start
	firstNode  *child // the node that has received that write
}

// startApplication connects the application, and makes its first write.
func (c *cluster) startApplication(ctx context.Context) (*application, error) {
	var addrs []string
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr())
	}
	db, err := client.Dial(ctx, addrs, client.Options{Once: true, Timeout: time.Minute})
	if err != nil {
		return nil, fmt.Errorf("connecting the demo's client: %w", err)
	}
	a := &application{db: db, nodes: c.nodes}
	if a.firstCount, a.firstNode, err = a.increment(ctx); err != nil {
		db.Close()
		return nil, fmt.Errorf("the first write of the demo's client: %w", err)
	}
	return a, nil
}

// printFirstWrite tells the user how to kill the application's node.
func (a *application) printFirstWrite(out io.Writer) {
	at := a.firstNode
	fmt.Fprintf(out, "\nA client is connected to port %d: INCR %s returned %d.\n", at.port, counterKey, a.firstCount)
	fmt.Fprintf(out, "Kill its node, and watch the client here:\n  kill -9 %d\n", at.cmd.Process.Pid)
}

// increment adds one to the counter. It returns the new value and the node to which the application is connected.
func (a *application) increment(ctx context.Context) (count int64, at *child, err error) {
	reply, err := a.db.Do(ctx, "INCR", counterKey)
	if err != nil {
		return 0, nil, err
	}
	info, err := a.db.Do(ctx, "INFO", "server")
	if err != nil {
		return 0, nil, err
	}
	for _, n := range a.nodes {
		if strings.Contains(info.Str, fmt.Sprintf("tcp_port:%d\r\n", n.port)) {
			return reply.Int, n, nil
		}
	}
	return 0, nil, errors.New("INFO names no port of the demo")
}

// reportFailover writes again after a node has stopped, and prints the outcome.
func (a *application) reportFailover(ctx context.Context, out io.Writer) {
	limited, cancel := context.WithTimeout(ctx, failoverMax)
	defer cancel()
	began := time.Now()
	switch count, at, err := a.increment(limited); {
	case err == nil:
		fmt.Fprintf(out, "The client continues at port %d: INCR %s returned %d after %s.\n",
			at.port, counterKey, count, time.Since(began).Round(time.Millisecond))
	case ctx.Err() == nil:
		fmt.Fprintf(out, "The client's INCR did not succeed: %v\nWrites need a majority of the nodes.\n", err)
	}
}
