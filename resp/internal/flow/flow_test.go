package flow

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/resp/stats"
)

// Package resp implements each Ending only for certain states of a request, so the table must not assign any other
// Ending to a wait.
func TestEveryWaitHasAnEndingThatItsStatePermits(t *testing.T) {
	permitted := [stateCount][]Ending{
		Held:      {Refuse, Drop},
		Queued:    {Refuse},
		Logged:    {Recall, Drop},
		Blocked:   {Expire, Wake, Recheck, GiveUp, Drop},
		Running:   {Cancel},
		Forwarded: {Cancel, Expire, Wake, GiveUp, Drop},
		Answered:  {Drop},
	}
	for w := range Waits {
		if w.String() == "" {
			t.Fatalf("the wait %d has no row in waits", w)
		}
		for e := range Events {
			if ending := w.On(e); ending != Keep && !slices.Contains(permitted[w.State()], ending) {
				t.Errorf("%v has the ending %d at %v", w, ending, e)
			}
		}
		if w.Watch() == Always && w.On(Silence) == Keep {
			t.Errorf("%v may last for ever, and outlives its client", w)
		}
		if w.Watch() == Unwatched && (w.On(EOF) != Keep || w.On(Silence) != Keep) {
			t.Errorf("%v is flow control, and loses a request of a half-closed client", w)
		}
	}
}

func TestQueueTotalsMatchItsRequests(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	q := &Queue[string]{Times: &stats.Waits{}}
	for step := range 50_000 {
		switch n := random.IntN(10); {
		case q.Empty() || n < 4:
			r := q.AddRead(uint64(random.IntN(2)), n == 0)
			r.Op = fmt.Sprint("key", step)
			q.KeepArgs(r, [][]byte{[]byte("GET"), []byte(r.Op), make([]byte, random.IntN(2000))})
		case n == 4:
			q.Hold(q.Add(Pause), step)
			q.Bar(q.Back())
			q.Withdraw()
		case n == 5 && q.Back().Is(Queued):
			q.Move(q.Back(), Replies)
			q.Copied(q.Back(), step)
			q.Bar(q.Back())
		default:
			if key := q.FirstKey(q.Front()); string(key) != q.Front().Op {
				t.Fatalf("step %d: the request for %q has the key %q", step, q.Front().Op, key)
			}
			q.Pop()
		}
		want := Queue[string]{}
		for _, r := range q.All() {
			want.counts[r.wait]++
			want.held, want.copied = want.held+r.held, want.copied+r.copied
			want.barriers, want.costly = want.barriers+count(r.barrier), want.costly+count(r.costly)
		}
		if q.counts != want.counts || q.held != want.held || q.copied != want.copied || q.barriers != want.barriers ||
			q.costly != want.costly {
			t.Fatalf("step %d: the sums do not follow from the requests", step)
		}
	}
}

func count(is bool) int {
	if is {
		return 1
	}
	return 0
}

func TestAnsweredRequestCannotBeLoggedAgain(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the request has moved")
		}
	}()
	q := &Queue[int]{Times: &stats.Waits{}}
	q.Move(q.Add(Replies), Entry)
}

func TestPhaseOnlyAdvances(t *testing.T) {
	var l Life
	l.Advance(Closing)
	l.Advance(InputEnded)
	if !l.Is(Closing) || !l.Reached(InputEnded) || l.Reached(Closed) {
		t.Errorf("the phase is %d, want Closing", l.phase)
	}
}

func TestGateWakesTheConnectionsWhoseConditionHasEnded(t *testing.T) {
	var woken []string
	g := &Gate[string]{OnWake: func(c string) { woken = append(woken, c) }}
	g.Set(WritesPaused|Applying, true)
	wants := map[Conditions]Conditions{Applying | WritesPaused: WritesPaused, Applying: Applying, Loading: 0}
	for class, want := range wants {
		if got := g.Check(class); got != want {
			t.Errorf("the class %b meets the condition %b, want %b", class, got, want)
		}
	}
	var places [4]Place
	g.Hold("first", &places[0], Pause)
	g.Hold("gone", &places[1], Pause)
	g.Hold("reader", &places[2], LongEntry)
	g.Hold("second", &places[3], Pause)
	places[1].Leave()
	g.Set(Overdue, true)
	g.Set(WritesPaused, false)
	if want := []string{"reader", "first", "second"}; !slices.Equal(woken, want) {
		t.Errorf("the gate has woken %q, want %q", woken, want)
	}
	if got := g.Check(Applying | Overdue); !got.Refuses() || g.Check(Applying) != 0 || !g.Has(Applying) {
		t.Errorf("an overdue entry must refuse requests, and hold none: the condition is %b", got)
	}
}
