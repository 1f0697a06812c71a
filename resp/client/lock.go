package client

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

// ErrLockLost means that a [Lock] is no longer held, because it has expired or its key was deleted or overwritten.
// Another client may have acquired the lock since.
var ErrLockLost = errors.New("the lock is no longer held")

// Lock is one acquisition of a distributed lock, from [Client.Lock]. Nothing renews the lock in the background: call
// Extend before its time to live has passed. The methods are safe for concurrent use.
type Lock struct {
	client *Client
	key    string
	token  int64

	releasing  chan struct{} // a semaphore for one call of Release, which guards the fields below
	isReleased bool
	uncertain  error // the error of a release that may have been applied
}

// replyMarginMax is how long before the deadline of its context Lock stops waiting at the server. The last reply then
// arrives in time, and a call that times out leaves no lock behind.
const replyMarginMax = 200 * time.Millisecond

// Lock acquires the distributed lock named key for ttl, which must be positive. Lock waits until the lock is free or
// ctx ends, also through failovers and outages; Options.Timeout does not end the wait. The lock is not reentrant, and
// callers that wait for more than 2 s may be served out of order.
//
// An attempt that is cancelled, or whose reply is lost, may hold the lock until ttl has passed, even with Options.Once.
// Nobody can release that lock, so prefer a short ttl and [Lock.Extend]. Lock keeps waiting after a lost reply. If Lock
// fails after such an attempt, the error is an *[UncertainError].
func (c *Client) Lock(ctx context.Context, key string, ttl time.Duration) (*Lock, error) {
	ttlMs, err := ttlInMs(ttl)
	if err != nil {
		return nil, err
	}

	// The wait at the server ends shortly before the deadline, so that the last reply arrives in time and a timeout
	// leaves no lock behind.
	deadline, hasDeadline := ctx.Deadline()
	waitEnd := deadline.Add(-min(time.Until(deadline)/4, replyMarginMax))
	mayHold := false
	for err == nil || isOutage(ctx, err) {
		// Each attempt blocks only briefly, because a paused node is noticed only when a reply is overdue.
		slice := sliceMax
		if hasDeadline {
			slice = min(slice, time.Until(waitEnd))
		}
		if slice <= 0 {
			<-ctx.Done()
			err = fmt.Errorf("LOCK: %w", ctx.Err())
			break
		}

		// A retry is safe without ONCE: if an earlier attempt has got the lock, the retry waits for its expiry.
		cl := c.repeatable("LOCK", key, strconv.FormatInt(ttlMs, 10), "BLOCK", blockArgument(slice))
		var v Value
		v, _, err = c.run(ctx, cl, true)
		if err == nil && !v.Null {
			return &Lock{client: c, key: key, token: v.Int, releasing: make(chan struct{}, 1)}, nil
		}
		mayHold = mayHold || cl.hasLostReply
	}

	if mayHold {
		return nil, &UncertainError{"LOCK", err}
	}
	return nil, err
}

// Token returns the fencing token, which is higher than the tokens of all earlier holders of the lock. A holder can
// stall until its lock has expired, so send the token with each write to the protected resource, and let the resource
// reject a token below the highest that it has seen.
func (l *Lock) Token() int64 { return l.token }

// Extend makes the lock expire ttl from now. The error is [ErrLockLost] if the lock is no longer held. After an
// *[UncertainError], either expiry time may apply, and Extend can be called again.
func (l *Lock) Extend(ctx context.Context, ttl time.Duration) error {
	ttlMs, err := ttlInMs(ttl)
	if err != nil {
		return err
	}

	v, err := l.client.Do(ctx, "SET", l.key, l.token, "IFEQ", l.token, "PX", ttlMs)
	if v.Null || hasCode(err, "WRONGTYPE") {
		return ErrLockLost
	}
	return err
}

// Release frees the lock. The error is [ErrLockLost] if the lock was lost before. An ended context releases nothing, so
// pass the context of a request through [context.WithoutCancel].
//
// Release can be called again. After a success, it returns nil. After an *[UncertainError], it frees the lock if the
// lock is still held. If not, the earlier call may have freed the lock, so Release keeps returning that UncertainError.
func (l *Lock) Release(ctx context.Context) error {
	if err := l.client.pool.await(ctx, time.Time{}, l.releasing, "another release"); err != nil {
		return err
	}
	defer func() { <-l.releasing }()
	if l.isReleased {
		return nil
	}

	v, err := l.client.Do(ctx, "DELIFEQ", l.key, l.token)
	if errors.As(err, new(*UncertainError)) {
		l.uncertain = err
	}

	// WRONGTYPE means that another value has replaced the lock, so that error counts as a lock that is not held.
	switch {
	case err != nil && !hasCode(err, "WRONGTYPE"):
		return err
	case v.Int == 1:
		l.isReleased = true
		return nil
	case l.uncertain != nil:
		return l.uncertain
	}
	return ErrLockLost
}
