package acceptance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// officeTTL is the TTL that the manual suggests for a lock that elects a leader.
const officeTTL = 10 * time.Second

// office records which candidates have held one lock through WithLock.
type office struct {
	t *testing.T

	mu      sync.Mutex
	tenures []tenure
}

// tenure is one period in which a candidate holds the lock, which is one call of the function passed to WithLock.
type tenure struct {
	ctx    context.Context
	token  int64
	db     *client.Client
	resign context.CancelFunc
}

// campaign competes for the lock by calling WithLock repeatedly until ctx ends.
func (o *office) campaign(ctx context.Context, db *client.Client) {
	for ctx.Err() == nil {
		one, resign := context.WithCancel(ctx)
		err := db.WithLock(one, "office", officeTTL, func(held context.Context, token int64) error {
			o.enter(tenure{held, token, db, resign})
			<-held.Done()
			return nil
		})
		resign()

		if err != nil && ctx.Err() == nil && !errors.Is(err, client.ErrLockLost) {
			o.t.Errorf("WithLock: %v", err)
			return
		}
	}
}

func (o *office) enter(next tenure) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, earlier := range o.tenures {
		if earlier.ctx.Err() == nil {
			o.t.Errorf("the work with token %d starts beside that with token %d", next.token, earlier.token)
		}
		if next.token <= earlier.token {
			o.t.Errorf("token %d follows %d", next.token, earlier.token)
		}
	}
	o.tenures = append(o.tenures, next)
}

// awaitHolder waits until a candidate holds the lock with a fencing token greater than after.
func (o *office) awaitHolder(after int64) (holder tenure) {
	o.t.Helper()
	harness.Within(o.t, harness.WaitMax, "a new holder", func() error {
		o.mu.Lock()
		defer o.mu.Unlock()
		i := slices.IndexFunc(o.tenures, func(t tenure) bool { return t.token > after && t.ctx.Err() == nil })
		if i < 0 {
			return fmt.Errorf("no live work has a token above %d", after)
		}
		holder = o.tenures[i]
		return nil
	})
	return holder
}

// wantKept checks that the holder keeps the lock for a full TTL after a fault, which proves that it has renewed the
// lock since.
func (o *office) wantKept(holder tenure, fault string) {
	o.t.Helper()
	select {
	case <-holder.ctx.Done():
		o.t.Fatalf("the holder has lost its lock through %s: %v", fault, context.Cause(holder.ctx))
	case <-time.After(officeTTL):
	}
}

//ci:quiet The holder must extend its lock within seconds.
func TestWithLockElectsOneLeaderThroughFaults(t *testing.T) {
	tier.Slow(t)
	c := harness.Start(t, 3)
	o := &office{t: t}

	var candidates sync.WaitGroup
	defer candidates.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()

	// All candidates connect to the Raft leader first, so that killing that node also breaks the lock holder's
	// connection.
	leader := c.Leader()
	addrs := append([]string{leader.Addr()}, c.Of(c.Followers()).Addrs()...)
	for range 5 {
		db, err := client.Dial(ctx, addrs, client.Options{})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(db.Close)
		candidates.Go(func() { o.campaign(ctx, db) })
	}
	holder := o.awaitHolder(0)

	leader.Kill()
	o.wantKept(holder, "a killed leader")
	leader.Start()
	c.WaitReady()

	paused := (&shop{t: t, db: holder.db}).node(c)
	paused.Pause()
	o.wantKept(holder, "the pause of its node")
	paused.Signal(syscall.SIGCONT)
	c.WaitReady()

	majority := c.Followers()
	for _, n := range majority {
		n.Kill()
	}
	select {
	case <-holder.ctx.Done():
	case <-time.After(officeTTL):
		t.Error("the work continues without a quorum, although the lock may have expired")
	}
	if cause := context.Cause(holder.ctx); !errors.Is(cause, client.ErrLockLost) {
		t.Errorf("without a quorum, the context of the work has the cause %v", cause)
	}
	for _, n := range majority {
		n.Start()
	}
	c.WaitReady()

	for range 5 {
		holder = o.awaitHolder(holder.token)
		holder.resign()
	}
}
