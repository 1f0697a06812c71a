package foxtailtest_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// fixture is a client of a real server, behind a proxy that can lose a reply.
type fixture struct {
	*client.Client
	t      *testing.T
	server *foxtailtest.Server
	once   bool
	lose   atomic.Value // the name of the command whose next reply is lost
}

func withAndWithoutOnce(t *testing.T, test func(*testing.T, *fixture)) {
	for _, once := range []bool{false, true} {
		t.Run(fmt.Sprint("once=", once), func(t *testing.T) {
			t.Parallel()
			f := &fixture{t: t, server: foxtailtest.Start(t), once: once}
			f.Client = dial(t, f.startProxy(), client.Options{Once: once, Timeout: time.Minute})
			test(t, f)
		})
	}
}

func dial(t *testing.T, addr string, opt client.Options) *client.Client {
	db, err := client.Dial(t.Context(), []string{addr}, opt)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(db.Close)
	return db
}

func (f *fixture) startProxy() (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.t.Fatal(err)
	}

	var all sync.WaitGroup
	all.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			all.Go(func() { f.relay(near) })
		}
	})
	f.t.Cleanup(func() { l.Close(); all.Wait() })
	return l.Addr().String()
}

// relay forwards one request and one reply at a time. It returns when either side fails, or when it has to drop a
// reply.
func (f *fixture) relay(near net.Conn) {
	defer near.Close()
	far, err := net.Dial("tcp", f.server.Addr())
	if err != nil {
		return
	}
	defer far.Close()

	var reply bytes.Buffer
	requests := bufio.NewReader(io.TeeReader(near, far))
	replies := bufio.NewReader(io.TeeReader(far, &reply))
	isToLose := func(word client.Value) bool { return word.Str != "" && f.lose.CompareAndSwap(word.Str, "") }
	for {
		request, err := client.ReadReply(requests, 0)
		if err != nil {
			return
		}
		if _, err := client.ReadReply(replies, 0); err != nil || slices.ContainsFunc(request.Elems, isToLose) {
			return
		}
		if _, err := reply.WriteTo(near); err != nil {
			return
		}
	}
}

func (f *fixture) do(args ...any) client.Value {
	f.t.Helper()
	v, err := f.Do(f.t.Context(), args...)
	if err != nil {
		f.t.Fatalf("%v: %v", args[0], err)
	}
	return v
}

func (f *fixture) lock(ttl time.Duration) *client.Lock {
	f.t.Helper()
	lock, err := f.Lock(f.t.Context(), "lock", ttl)
	if err != nil {
		f.t.Fatal(err)
	}
	return lock
}

func (f *fixture) record() (position string) {
	return f.do("FOXTAIL", "CHANGES", "changes", "MATCH", "k*").Str
}

func wantError(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("got the error %v, want %v", got, want)
	}
}

func isUncertain(err error) bool { return errors.As(err, new(*client.UncertainError)) }

// collect returns up to n items.
func collect[T any](items iter.Seq2[T, error], n int) (list []T, err error) {
	for item, err := range items {
		if err != nil {
			return list, err
		}
		if list = append(list, item); len(list) == n {
			break
		}
	}
	return list, nil
}

//ci:race
func TestPutWithTTL(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		wantError(t, f.PutWithTTL(t.Context(), "k", nil, time.Nanosecond), nil)
		wantError(t, f.PutWithTTL(t.Context(), "k", nil, time.Hour), nil)
		for _, ttl := range []time.Duration{0, -time.Second} {
			_, err := f.Lock(t.Context(), "lock", ttl)
			if err == nil || f.PutWithTTL(t.Context(), "k", nil, ttl) == nil {
				t.Errorf("the time to live %v is accepted", ttl)
			}
		}

		if ttl := f.do("TTL", "k").Int; ttl < 3000 || ttl > 3600 {
			t.Errorf("the key lives for %d s, want an hour", ttl)
		}
	})
}

//ci:race
func TestCompareAndSet(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		empty, a, b := []byte{}, []byte("a"), []byte("b")
		for i, step := range []struct {
			old, value []byte
			want       bool
		}{{empty, a, false}, {nil, empty, true}, {nil, a, false}, {empty, a, true}, {b, b, false}, {a, b, true}} {
			if got, err := f.CompareAndSet(t.Context(), "k", step.old, step.value); got != step.want || err != nil {
				t.Errorf("step %d: got %v, %v", i, got, err)
			}
		}

		f.lose.Store("SET")
		if got, err := f.CompareAndSet(t.Context(), "k", b, a); got != f.once || isUncertain(err) == f.once {
			t.Errorf("after a lost reply: got %v, %v", got, err)
		}
	})
}

//ci:race
func TestRange(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		all := []client.KeyValue{{Key: "", Value: []byte{}}, {Key: "a", Value: make([]byte, 3<<20)}}
		for i := range 600 {
			all = append(all, client.KeyValue{Key: fmt.Sprintf("k\xff%03d", i), Value: fmt.Append(nil, i)})
		}
		args := []any{"MSET"}
		for _, item := range all {
			args = append(args, item.Key, item.Value)
		}
		f.do(args...)
		for _, key := range []string{"l", "\xff\xff"} {
			f.do("RPUSH", key, "x")
			all = append(all, client.KeyValue{Key: key})
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		f.lose.Store("RANGE")
		for i, test := range []struct {
			items iter.Seq2[client.KeyValue, error]
			want  []client.KeyValue
		}{
			{f.RangePrefix(ctx, ""), all}, {f.RangePrefix(ctx, "k\xff"), all[2:602]},
			{f.RangePrefix(ctx, "\xff"), all[603:]}, {f.RangePrefix(ctx, "k*"), nil},
			{f.Range(ctx, all[2].Key, all[10].Key), all[2:10]}, {f.Range(ctx, "l", "a"), nil},
		} {
			for range 2 { // An iterator can be used again.
				if got, err := collect(test.items, 1000); err != nil || !reflect.DeepEqual(got, test.want) {
					t.Errorf("range %d: got %d keys and %v, want %d keys", i, len(got), err, len(test.want))
				}
			}
		}

		var errs []error
		for _, err := range f.RangePrefix(ctx, "k") {
			errs = append(errs, err)
			cancel()
		}
		if !slices.Equal(errs, []error{nil, context.Canceled}) {
			t.Errorf("a cancelled loop gets %v", errs)
		}
	})
}

//ci:race
func TestLockIsHeldUntilItExpires(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		ctx := t.Context()
		first := f.lock(time.Hour)
		wantError(t, first.Extend(ctx, 3*time.Hour), nil)
		f.server.FastForward(2 * time.Hour)
		if f.do("EXISTS", "lock").Int != 1 {
			t.Error("the extended lock has expired")
		}

		f.server.FastForward(2 * time.Hour)
		second := f.lock(time.Hour)
		if second.Token() <= first.Token() {
			t.Errorf("token %d follows %d", second.Token(), first.Token())
		}
		wantError(t, first.Extend(ctx, time.Hour), client.ErrLockLost)
		wantError(t, first.Release(ctx), client.ErrLockLost)
		wantError(t, second.Release(ctx), nil)
		wantError(t, second.Release(ctx), nil)

		f.do("RPUSH", "lock", "x")
		wantError(t, first.Extend(ctx, time.Hour), client.ErrLockLost)
		wantError(t, first.Release(ctx), client.ErrLockLost)

		short, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
		defer cancel()
		_, err := f.Lock(short, "lock", time.Hour)
		wantError(t, err, context.DeadlineExceeded)
	})
}

//ci:race
func TestLockWithLostReplies(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		f.lose.Store("LOCK")
		f.lock(20 * time.Millisecond) // The retry waits until the lock of the first attempt has expired.

		lock := f.lock(time.Hour)
		f.lose.Store("DELIFEQ")
		for range 2 {
			if err := lock.Release(t.Context()); (err == nil) != f.once || isUncertain(err) == f.once {
				t.Errorf("the release returns %v", err)
			}
		}

		f.lose.Store("LOCK")
		short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		_, err := f.Lock(short, "lock", time.Hour)
		if isHeld := f.do("EXISTS", "lock").Int == 1; isHeld && !isUncertain(err) {
			t.Errorf("an attempt holds the lock, but the error is %v", err)
		}
	})
}

//ci:race
func TestCancelledWaiterLeavesNoLock(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		f.do("ACL", "SETUSER", "locker", "on", ">word", "~lock", "+ping", "+lock", "+set", "+delifeq")
		if f.once {
			f.do("ACL", "SETUSER", "locker", "+once")
		}
		opt := client.Options{Username: "locker", Password: "word", Once: f.once, ConnsMax: 1, Timeout: time.Minute}
		db := dial(t, f.server.Addr(), opt)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		held, err := db.Lock(ctx, "lock", time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		for range 3 {
			request, cancel := context.WithCancel(ctx)
			time.AfterFunc(10*time.Millisecond, cancel)
			_, err := db.Lock(request, "lock", time.Hour)
			wantError(t, err, context.Canceled)
		}
		wantError(t, held.Extend(ctx, time.Hour), nil)
		wantError(t, held.Release(ctx), nil)

		for range 2 { // The second call succeeds only if the first has released the lock.
			wantError(t, db.WithLock(ctx, "lock", time.Hour, func(context.Context, int64) error { return nil }), nil)
		}
		if denied := f.do("ACL", "LOG").Elems; slices.ContainsFunc(denied, isNotOptional) {
			t.Errorf("the client needs further permissions: %v", denied)
		}
	})
}

// isNotOptional reports whether an entry of the ACL log is about a command that the client cannot do without.
func isNotOptional(entry client.Value) bool { return entry.Field("object").Str != "client|setinfo" }

//ci:race
func TestChangesArriveOnceAndInOrder(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		start := f.record()
		var want []client.Change
		args := []any{"MSET"}
		for i := range 600 {
			want = append(want, client.Change{Event: "set", Key: fmt.Sprint("k", i), Value: []byte{}})
			args = append(args, want[i].Key, "")
		}
		f.do(args...)
		f.do("SET", "k", make([]byte, 5000))
		f.do("FLUSHDB")
		want = append(want, client.Change{Event: "set", Key: "k"}, client.Change{Event: "flush"})

		got, err := collect(f.Changes(t.Context(), "changes", start), 10)
		if err != nil {
			t.Fatal(err)
		}
		f.lose.Store("XREAD")
		rest, err := collect(f.Changes(t.Context(), "changes", got[9].Position), len(want)-10)
		got = append(got, rest...)
		for i := range got {
			got[i].Position = ""
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %v, %v", got, err)
		}
	})
}

//ci:race
func TestChangesReportWhatIsMissing(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		f.do("ACL", "SETUSER", "reader", "on", ">word", "%R~*", "+ping", "+xread", "+exists")
		reader := dial(t, f.server.Addr(), client.Options{Username: "reader", Password: "word", Once: f.once})
		start := f.record()
		f.do("MSET", "k1", 1, "k2", 2)
		f.do("XTRIM", "changes", "MAXLEN", 1)
		f.do("XADD", "ordinary", "*", "a", "b")

		for _, db := range []*client.Client{f.Client, reader} {
			for stream, want := range map[string]error{
				"changes": client.ErrTrimmed, "absent": client.ErrNoChangeStream, "k1": client.ErrNoChangeStream,
			} {
				_, err := collect(db.Changes(t.Context(), stream, start), 1)
				wantError(t, err, want)
			}
		}
		_, err := collect(f.Changes(t.Context(), "ordinary", start), 1)
		wantError(t, err, client.ErrNoChangeStream)

		for _, position := range []string{"", "$", "+", "0", "0-0", "1x"} {
			if _, err := collect(f.Changes(t.Context(), "changes", position), 1); err == nil {
				t.Errorf("the position %q is accepted", position)
			}
		}
	})
}

func TestChangesOfARevokedStreamEndAfterItsLastEntry(t *testing.T) {
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		f.do("ACL", "SETUSER", "mirror", "on", ">word", "~changes", "~k*", "+@all")
		mirror := dial(t, f.server.Addr(), client.Options{Username: "mirror", Password: "word", Once: f.once})
		start, err := mirror.Do(t.Context(), "FOXTAIL", "CHANGES", "changes", "MATCH", "k*")
		if err != nil {
			t.Fatal(err)
		}
		f.do("SET", "k1", "recorded")
		f.do("ACL", "SETUSER", "mirror", "resetkeys", "~changes")
		f.do("SET", "k2", "hidden")

		got, err := collect(mirror.Changes(t.Context(), "changes", start.Str), 2)
		wantError(t, err, client.ErrTrimmed)
		if len(got) != 1 || got[0].Key != "k1" {
			t.Errorf("got %v, want only the change of k1", got)
		}
	})
}

//ci:race
func TestChangesNoticeADeletedStream(t *testing.T) {
	tier.Medium(t)
	withAndWithoutOnce(t, func(t *testing.T, f *fixture) {
		start := f.record()
		f.do("SET", "k", 1)

		var last error
		for _, last = range f.Changes(t.Context(), "changes", start) {
			f.do("DEL", "changes")
		}
		wantError(t, last, client.ErrNoChangeStream)
	})
}
