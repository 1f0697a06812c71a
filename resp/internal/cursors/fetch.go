package cursors

import (
	"cmp"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/share"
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

// fetch is the loading of a page from the view of a cursor.
type fetch struct {
	Waiter
	job     share.Job
	cursor  *cursor
	request Request
}

const (
	// fetchesMax bounds the pages that are loaded at once, and so the memory that they need meanwhile.
	fetchesMax      = 4
	windowBytesMin  = 256 << 10
	keepAlivePeriod = time.Second

	reasonRetains = "the data has changed too much since the cursor was opened"
)

// FirstPage returns the reply for an FT.AGGREGATE that is about to run on a frozen view. REQUIRES: out is empty.
func (s *Store) FirstPage(args [][]byte, from Client, out *wire.Writer) *Page {
	c := &cursor{options: optionsOf(args), owner: from, fixedBytes: viewBytes}
	for _, arg := range args {
		c.fixedBytes += argumentBytes + len(arg)
	}
	return &Page{Writer: out, count: c.Count, room: s.windowRoom(c), opens: c}
}

// OpenView writes a first page, and takes over its view. REQUIRES: p.IsAnswered().
func (s *Store) OpenView(p *Page, view View, now time.Duration, w Writer) {
	c := p.opens
	c.run, c.release = view.Run, view.Keep(func() { s.abort(c, reasonRetains) })
	if c.take(p); p.fault != "" {
		w.Err(p.fault)
	} else {
		s.open(c, p.total, now, w)
	}
}

// take gives the cursor the rows of a page, and the position behind them.
func (c *cursor) take(p *Page) {
	if c.rows, c.position, c.heldBytes = p.rows, p.position, p.bytes; !p.isComplete || p.position == nil {
		c.dropView()
	}
}

// dropView releases the view. If a page is being loaded, that work stops first, and finishFetch releases the view.
func (c *cursor) dropView() {
	if c.fetch != nil {
		c.fetch.job.Stop()
	} else if c.run != nil {
		c.release()
		c.run, c.release, c.position = nil, nil, nil
	}
}

// windowRoom returns the bytes that the position of a cursor may take after its next page.
func (s *Store) windowRoom(c *cursor) int {
	free := s.limit() - s.bytes + s.unreadBytes + c.bytes
	return max(free/(fetchesMax+1), windowBytesMin)
}

// startFetches starts the oldest waiting fetches.
func (s *Store) startFetches() {
	for s.running < min(len(s.fetches), fetchesMax) {
		f := s.fetches[s.running]
		s.running++
		c, out := f.cursor, wire.NewWriter(nil, f.request.Proto)
		p, run := &Page{Writer: &out, count: c.Count, room: s.windowRoom(c), position: c.position}, c.run
		s.Background(func() {
			s.CPUs.Run(func() { run(p, func() bool { return f.job.Yield(s.CPUs) }) })
		}, func() { s.finishFetch(f, p) })
	}
}

func (s *Store) finishFetch(f *fetch, p *Page) {
	s.running--
	s.fetches = slices.DeleteFunc(s.fetches, func(other *fetch) bool { return other == f })
	c, fault := f.cursor, p.fault
	now, _ := s.Now()
	if c.fetch = nil; f.job.Stopped() || !p.isComplete {
		fault = cmp.Or(fault, f.request.NotFound(c.endReason))
	} else {
		c.take(p)
		s.restartIdleTime(c, now)
		fault = s.charge(c)
	}
	if fault != "" {
		s.remove(c)
		f.Finish(func(w Writer) { w.Err(fault) })
	} else {
		// The cursor advances even if the client is gone, so that the cursor does not keep the rows.
		f.Finish(s.advance(c, &f.request, now))
	}
	s.startFetches()
}

// keepAlive tells the senders of all fetches that their replies are still to come.
func (s *Store) keepAlive(now time.Duration) {
	s.keepAliveAt = now + keepAlivePeriod
	for _, f := range s.fetches {
		if f.KeepAlive != nil {
			f.KeepAlive()
		}
	}
}
