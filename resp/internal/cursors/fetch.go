package cursors

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/share"
	"github.com/laurocaetano/foxtail/resp/turn"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// View is an aggregation on a frozen view of the data.
type View struct {
	// Run runs the command on any goroutine. It calls pause regularly, and returns early if pause says so.
	Run func(r engine.Reply, pause func() (stop bool))
	// Keep counts the view toward the node's budget for views, which calls giveUp if the view retains too much old
	// data. The event loop calls Keep once, and release after the last Run.
	Keep func(giveUp func()) (release func())
}

// Waiter is the sender of a request whose page is loaded in the background.
type Waiter struct {
	// Finish is called once, on the event loop, with a function that writes the reply.
	Finish func(reply func(w Writer))
	// KeepAlive, if not nil, is called about once per keepAlivePeriod until then.
	KeepAlive func()
}

// Await returns a Waiter for a client's pending request. When the page is ready, the Waiter calls finish to complete
// the request, and the reply is written to out.
func Await(out Writer, finish func(reply func(engine.Reply))) Waiter {
	return Waiter{Finish: func(reply func(Writer)) { finish(func(engine.Reply) { reply(out) }) }}
}

// fetch is one background run of FT.AGGREGATE on a cursor's frozen view. The run either loads a page, or serves a
// request (question) from a cursor on another shard. It is a coroutine, which is suspended while it waits for another
// shard.
type fetch struct {
	cursor    *cursor
	question  []byte
	keepAlive func() // tells the requesting node that the fetch is still running (see Waiter.KeepAlive)
	// finish gets the result on the event loop. If the fetch was stopped, the cursor has no view by then.
	finish func(p *Page, now time.Duration)

	job    share.Job
	page   *Page // nil until the fetch starts
	resume func() (view uint64, asks bool)
}

const (
	// fetchesMax limits the number of pages that are loaded at once, and so their working memory. Fetches that serve
	// cursors of other shards have a separate limit of the same size. With one shared limit, the fetches of two nodes
	// could deadlock while waiting for each other.
	fetchesMax      = 4
	windowBytesMin  = 256 << 10
	keepAlivePeriod = time.Second

	reasonRetains = "the data has changed too much since the cursor was opened"
)

// FirstPage returns the Page that receives the reply of an FT.AGGREGATE that is about to run on a frozen view. args is
// the client's command, or the internal command that continues the query on this shard. REQUIRES: out is empty.
func (s *Store) FirstPage(args [][]byte, from Client, out *wire.Writer) *Page {
	c := &cursor{options: optionsOf(unwrap(args)), owner: from, fixedBytes: viewBytes}
	for _, arg := range args {
		c.fixedBytes += argumentBytes + len(arg)
	}
	room := s.windowRoom(c)
	return &Page{Writer: out, count: c.Count, room: room, restMax: min(room, s.StoredMax), opens: c, pinID: s.newPinID()}
}

// adopt returns the new cursor that the first page p opens, and makes that cursor the owner of the frozen view.
// Releasing the view later also drops the views that other shards keep for the cursor.
func (s *Store) adopt(p *Page, view View) *cursor {
	c := p.opens
	release := view.Keep(func() { s.abort(c, reasonRetains) })
	c.run = view.Run
	c.release = func() {
		release()
		s.tellPinned(c, verbDrop)
	}
	return c
}

// OpenView writes a first page, and takes over its view. REQUIRES: p.IsAnswered().
func (s *Store) OpenView(p *Page, view View, now time.Duration, w Writer) {
	c := s.adopt(p, view)
	if p.isPinned && p.fault == "" {
		s.pin(c, p, now, w)
	} else {
		c.take(p)
		if p.fault != "" {
			w.Err(p.fault)
		} else {
			s.open(c, p.total, now, w)
		}
	}
}

// take gives the cursor the rows of a page, and the position behind them.
func (c *cursor) take(p *Page) {
	c.rows = p.rows
	c.position = p.position
	c.heldBytes = p.bytes
	if !p.isComplete || p.position == nil {
		c.dropView()
	}
}

// dropView releases the view. If a page is being loaded, that work stops first, and Store.step releases the view.
func (c *cursor) dropView() {
	if c.fetch != nil {
		c.fetch.job.Stop()
	} else if c.run != nil {
		c.release()
		c.run = nil
		c.release = nil
		c.position = nil
	}
}

// windowRoom returns the bytes that the position of a cursor may take after its next page.
func (s *Store) windowRoom(c *cursor) int {
	free := s.limit() - s.bytes + s.unreadBytes + c.bytes
	return max(free/(fetchesMax+1), windowBytesMin)
}

// load queues the fetch f, and starts it unless too many fetches are running. The cursor of f does not expire until
// the fetch has ended.
func (s *Store) load(f *fetch, now time.Duration) {
	if len(s.fetches) == 0 {
		s.keepAliveAt = now + keepAlivePeriod
		s.bell.Ring()
	}
	f.cursor.fetch = f
	f.cursor.until = turn.Never
	s.fetches = append(s.fetches, f)
	s.startNext(f.question != nil)
}

// startNext starts the oldest waiting fetch of one kind, unless fetchesMax fetches of that kind are running. If
// ofPinned is true, it considers the fetches that serve cursors of other shards, and otherwise the fetches that load
// pages.
func (s *Store) startNext(ofPinned bool) {
	running := 0
	for _, f := range s.fetches {
		switch {
		case running == fetchesMax:
			return
		case (f.question != nil) != ofPinned:
		case f.page != nil:
			running++
		default:
			s.start(f)
			return
		}
	}
}

// start runs a fetch as a coroutine, which is suspended whenever the fetch waits for another shard.
func (s *Store) start(f *fetch) {
	c := f.cursor
	run := f.cursor.run
	out := wire.NewWriter(nil, c.owner.Proto)
	f.page = &Page{Writer: &out, count: c.Count, room: s.windowRoom(c), position: c.position, message: f.question}
	if c.position == nil { // The fetch loads the first page of a cursor over several shards.
		f.page.restMax = min(f.page.room, s.StoredMax)
	}

	// The first call of f.resume replaces f.resume with the function that resumes the coroutine.
	f.resume = func() (uint64, bool) {
		// Create the coroutine here, in the background. If the event loop is locked to its OS thread, a coroutine
		// created there could be resumed only on that thread.
		f.resume, _ = iter.Pull(func(suspend func(uint64) bool) {
			f.page.suspend = suspend
			run(f.page, func() bool { return f.job.Yield(s.CPUs) })
		})
		return f.resume()
	}
	s.step(f)
}

// step runs a fetch in the background until the fetch ends or must send a request to another shard. It then delivers
// the result or sends the request, on the event loop.
func (s *Store) step(f *fetch) {
	var view uint64
	var asks bool
	s.Background(func() { s.CPUs.Run(func() { view, asks = f.resume() }) }, func() {
		if asks {
			s.askPinned(f, view)
			return
		}

		s.fetches = slices.DeleteFunc(s.fetches, func(other *fetch) bool { return other == f })
		f.cursor.fetch = nil
		if f.job.Stopped() {
			f.cursor.dropView()
		}
		now, _ := s.Now()
		f.finish(f.page, now)
		// Fetches that answer another shard's question have their own limit, so the next fetch is of the same kind.
		s.startNext(f.question != nil)
	})
}

// finishRead replies to an FT.CURSOR READ whose page has been loaded.
func (s *Store) finishRead(c *cursor, r *Request, p *Page, now time.Duration, waiter Waiter) {
	var fault engine.Error
	switch {
	case c.run == nil || c.endReason != "":
		// The cursor has lost its frozen view, or was aborted, while the page was loading.
		fault = r.NotFound(c.endReason)
	case !p.isComplete:
		fault = cmp.Or(p.fault, r.NotFound(""))
	default:
		c.take(p)
		s.restartIdleTime(c, now)
		fault = s.charge(c)
	}
	if fault != "" {
		s.remove(c)
		waiter.Finish(func(w Writer) { w.Err(fault) })
	} else {
		// The cursor advances even if the client is gone, so that the cursor does not keep the rows.
		waiter.Finish(s.advance(c, r, now))
	}
}

// keepAlive tells the senders of all fetches that their replies are still to come.
func (s *Store) keepAlive(now time.Duration) {
	s.keepAliveAt = now + keepAlivePeriod
	for _, f := range s.fetches {
		if f.keepAlive != nil {
			f.keepAlive()
		}
	}
}
