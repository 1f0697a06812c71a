package flow

// Event is an occurrence, such as a disconnect or a shutdown, that may end a request's wait early. The table endings
// defines the effect of each event on each kind of wait.
type Event uint8

const (
	// EOF means that the client's input has ended. The client may have left, or may still wait for its replies, because
	// TCP does not tell a closed connection from a half-closed one.
	EOF Event = iota
	// Silence means that nothing has been sent to the client for two seconds since EOF, so it has probably left.
	Silence
	// InputFull means that the input buffered behind a waiting request has reached its memory limit.
	InputFull
	// Close means that the socket is gone: after a reset, CLIENT KILL, the removal of the user, or an exceeded limit.
	Close
	// Shutdown means that the node stops.
	Shutdown
	// ShutdownLate means that the connection has not ended in the time that a shutdown allows.
	ShutdownLate
	// Outage means that the node cannot serve, and closes its connections so that clients move to another node.
	Outage
	// OutageLate means that an outage has outlasted the grace period for replies from other shards, which may be
	// healthy.
	OutageLate
	// Busy means that a log entry has run for longer than busy-reply-threshold.
	Busy
	// Reload means that the node releases its keys to make room for a snapshot.
	Reload
	// Rights means that the permissions of the connection's user may have changed.
	Rights
	// Unblock is CLIENT UNBLOCK with TIMEOUT.
	Unblock
	// UnblockError is CLIENT UNBLOCK with ERROR.
	UnblockError

	// Events is the number of events.
	Events
)

var eventNames = [Events]string{"EOF", "Silence", "InputFull", "Close", "Shutdown", "ShutdownLate", "Outage",
	"OutageLate", "Busy", "Reload", "Rights", "Unblock", "UnblockError"}

func (e Event) String() string { return eventNames[e] }

// Lasts reports whether the event also concerns the requests that begin to wait afterwards.
func (e Event) Lasts() bool {
	return e == EOF || e == Shutdown || e == ShutdownLate || e == Outage || e == OutageLate
}

// Ending is the action that an event takes on a waiting request, such as refusing or dropping it. The zero value is
// invalid, and reveals a missing cell in the table endings.
type Ending uint8

const (
	// Keep ignores the event, so the request continues to wait.
	Keep Ending = iota + 1
	// Refuse replies with the event's error. The request has certainly had no effect.
	Refuse
	// Recall refuses the request if its batch has not been proposed yet. Otherwise the log decides.
	Recall
	// Cancel stops a read that is under way, and replies with the event's error.
	Cancel
	// Expire ends a blocked call as its timeout would. A call that waits in the engine ends through the log, so an
	// element that was popped for the call before still reaches the client.
	Expire
	// Wake ends a blocked call for CLIENT UNBLOCK.
	Wake
	// Recheck ends a blocked call if its user may no longer make the call.
	Recheck
	// GiveUp stops waiting for an outcome that this node cannot learn in time. A write gets -UNCERTAIN.
	GiveUp
	// Drop ends the request without a reply. The connection closes after the earlier replies, and later requests never
	// run, because the client could not match their replies.
	Drop
)

// The two-letter names keep the table readable.
const (
	__ = Keep
	no = Refuse
	rc = Recall
	cn = Cancel
	ex = Expire
	wk = Wake
	ck = Recheck
	gu = GiveUp
	dr = Drop
)

// endings says how each wait ends at each event. These are the reasons for its cells:
//
//   - A wait for flow control survives EOF and Silence, so that a bulk load from a file is applied whole.
//   - A call that waits for an element ends at EOF already, because an element that is popped for a client that has
//     left is lost. Other unbounded waits lose nothing by giving a half-closed client the time until Silence.
//   - A wait for eviction ends at EOF for the same reason, because a pop may be anywhere behind the postponed write.
//   - A shutdown ends CLIENT PAUSE, Busy ends LongEntry, and Busy and Reload end Users, so these requests are
//     admitted again.
//   - A request that is Logged stays in the queue at Close, because its batch still refers to the connection. A
//     forwarded request ends with the connection's sessions at other shards, which then have the event EOF.
//   - Another shard may hold a request for long, for example during a pause, so a shutdown does not wait for it for
//     ever.
//   - SHUTDOWN has no reply. Its connection outlasts the shutdown, and closes after the ports and the data directory,
//     because a script then starts the next server.
var endings = [Waits][Events]Ending{
	//              EOF Sil Full Clo Shut Late Out Late Busy Rel Righ Unb Err
	Order:         {__, __, __, dr, __, __, __, no, __, __, __, __, __},
	Pause:         {__, dr, __, dr, __, no, no, no, __, __, __, __, __},
	LongEntry:     {__, __, __, dr, __, no, no, no, __, no, __, __, __},
	Contention:    {__, __, __, dr, __, no, no, no, __, __, __, __, __},
	Memory:        {__, __, __, dr, __, no, no, no, no, no, __, __, __},
	Users:         {__, __, __, dr, __, no, no, no, __, __, __, __, __},
	Upload:        {__, __, __, dr, __, dr, dr, dr, __, __, __, __, __},
	Turn:          {__, __, __, __, __, __, __, no, __, __, __, __, __},
	Ticket:        {__, __, __, __, __, __, no, no, no, no, __, __, __},
	Entry:         {__, __, __, __, __, __, rc, rc, rc, rc, __, __, __},
	Eviction:      {dr, dr, __, dr, __, __, rc, rc, rc, rc, __, __, __},
	Element:       {dr, dr, dr, dr, ex, gu, gu, gu, __, __, ck, wk, wk},
	Acks:          {__, dr, __, dr, ex, ex, ex, ex, __, __, __, wk, wk},
	Stop:          {__, dr, __, dr, __, __, __, __, __, __, __, __, __},
	LongRead:      {__, cn, __, cn, __, __, __, cn, __, __, __, __, __},
	Operation:     {__, __, __, __, __, __, __, __, __, __, __, __, __},
	RemoteRead:    {__, cn, __, __, __, gu, __, gu, __, __, __, __, __},
	RemoteWrite:   {__, __, __, __, __, gu, __, gu, __, __, __, __, __},
	RemoteElement: {dr, gu, dr, __, ex, gu, __, gu, __, __, __, wk, wk},
	RemoteAcks:    {__, dr, __, __, ex, gu, __, gu, __, __, __, wk, wk},
	Replies:       {__, __, __, dr, __, __, __, __, __, __, __, __, __},
}

// On returns what an event does to a request that waits for this reason.
func (w Wait) On(e Event) Ending { return endings[w][e] }
