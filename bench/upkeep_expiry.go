package main

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	// expiredPercent is the share of the keys whose removal ends a mass expiry. The share is below 100 %, because Redis
	// finds expired keys by sampling, and can take long to find the last ones.
	expiredPercent = 99
	// expiryPollInterval is the resolution of the duration. One INFO per 80 GETs hardly changes the latency.
	expiryPollInterval = 20 * time.Millisecond
	// expiryWarmUp is the time for which the reads run before the deadline, without being recorded.
	expiryWarmUp = 100 * time.Millisecond
)

// duringExpiry lets a tenth of the keys expire in the same millisecond. It measures from that deadline until the server
// has removed expiredPercent of those keys, but for at most three windows. The result's Elapsed is that duration.
func (u upkeep) duringExpiry(ctx context.Context, who contender) (load.Result, error) {
	keys := u.total / 10
	deadline, err := u.scheduleExpiry(ctx, who, keys)
	if err != nil {
		return load.Result{}, err
	}
	if err := pause(ctx, time.Until(deadline)-expiryWarmUp); err != nil {
		return load.Result{}, err
	}

	timeMax := 3 * u.window
	ended := make(chan struct{})
	reads := u.reads(who.addr)
	reads.Skip = time.Until(deadline)
	reads.For = reads.Skip + timeMax
	reads.Until = ended

	var r load.Result
	var errReads error
	var reader sync.WaitGroup
	reader.Go(func() { r, errReads = reads.Run(ctx) })
	duration, err := timeExpiry(ctx, who.addr, keys*expiredPercent/100, deadline, timeMax)
	close(ended)
	reader.Wait()
	r.Elapsed = duration
	return r, errors.Join(err, errReads)
}

// scheduleExpiry gives every tenth key the same deadline, up to the given number of keys, and returns that deadline.
func (u upkeep) scheduleExpiry(ctx context.Context, who contender, keys int) (deadline time.Time, err error) {
	expireAt := func(due time.Time) error {
		set := load.NewRequest("SET", load.Key, smallValue, "PXAT", strconv.FormatInt(due.UnixMilli(), 10))
		return load.Each(ctx, who.addr, keys, func(buf []byte, i int) []byte {
			return set.Append(buf, func() int { return 10 * i })
		})
	}
	// The deadline must lie after the last request that sets the deadline. A first pass shows how long a pass takes.
	began := time.Now()
	if err := expireAt(began.Add(time.Hour)); err != nil {
		return time.Time{}, err
	}
	pass := time.Since(began)
	if err := u.rest(ctx, who); err != nil { // The first pass has added the keys that earlier samples removed.
		return time.Time{}, err
	}

	deadline = time.Now().Add(2*pass + 2*time.Second + expiryWarmUp)
	if err := expireAt(deadline); err != nil {
		return time.Time{}, err
	}
	if time.Until(deadline) < expiryWarmUp {
		return time.Time{}, errors.New("the deadline passed before all keys had it")
	}
	return deadline, nil
}

// timeExpiry returns the time from the deadline until the server has removed the given number of expired keys, or
// until timeMax has passed. The polls share one connection, so that they cost the server little.
// REQUIRES: the deadline has not passed.
func timeExpiry(ctx context.Context, addr string, keys int, deadline time.Time, timeMax time.Duration) (
	time.Duration, error) {
	const field = "expired_keys"
	request := []string{"INFO", "stats"}
	conn, replies, info, err := client.Open(ctx, addr, nil, request)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	before, err := infoField(info.Str, field)
	if err != nil {
		return 0, err
	}

	for {
		if err := pause(ctx, max(0, time.Until(deadline))+expiryPollInterval); err != nil {
			return 0, err
		}
		if _, err := conn.Write(client.AppendCommand(nil, request...)); err != nil {
			return 0, err
		}
		if info, err = client.ReadReply(replies, 0); err != nil {
			return 0, err
		}
		duration := time.Since(deadline)
		expired, err := infoField(info.Str, field)
		if err != nil || expired-before >= int64(keys) || duration >= timeMax {
			return duration, err
		}
	}
}
