package node

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// watchdog logs the index and the commands of an entry that runs for long, that panics, or in which the previous
// process died. It has a goroutine of its own, so it also reports an entry that never yields to the loop. The loop only
// tells it when an entry begins and ends, without reading a clock.
//
// The methods that track an entry do nothing on a nil watchdog, which the simulator uses.
type watchdog struct {
	log       *slog.Logger
	dir       string       // empty if the log is in memory
	threshold atomic.Int64 // the time.Duration after which an entry is reported first

	// These fields belong to the loop.
	previousCrashIndex uint64 // the entry in which the previous process died; 0: none
	logEnd             uint64 // the last entry of the log when the node started

	mu            sync.Mutex
	index         uint64 // the index of the entry that began last
	running       bool
	data          []byte
	command       string // the command that was running when the entry was last suspended; empty if unknown
	awaitsVerdict bool   // the entry waits for a committed decision to keep or kill long work
	marker        entryMarker
	asleep        bool // the goroutine waits for wake, so that an idle node has no timer

	wake, quit, done chan struct{}
}

const (
	watchdogPeriod = 50 * time.Millisecond

	// The watchdog reports a log entry that has been running for busy-reply-threshold, or for reportMin if that is
	// longer. If the directive is 0, reportDefault applies instead. The report is repeated whenever the running time
	// has doubled, and at least every reportPauseMax.
	reportMin      = time.Second
	reportDefault  = 5 * time.Second
	reportPauseMax = 10 * time.Minute

	// markedEntries is the number of entries at the end of the log for which replay writes the index to the marker
	// file before applying them. This identifies an entry that crashes the process too quickly for the watchdog's
	// goroutine to notice, because such an entry is near the end of the log at the next start.
	markedEntries = 256
)

// startWatchdog starts the goroutine that reports log entries that hang. dir is the data directory, or "" for an
// in-memory node. The caller must call stop on the result.
func startWatchdog(log *slog.Logger, dir string, marker entryMarker) *watchdog {
	w := &watchdog{
		log: log, dir: dir, marker: marker, previousCrashIndex: marker.read(),
		wake: make(chan struct{}, 1), quit: make(chan struct{}), done: make(chan struct{}),
	}
	w.threshold.Store(int64(reportDefault))
	go w.run()
	return w
}

// startNodeWatchdog starts the watchdog of a node with this configuration.
func startNodeWatchdog(cfg *config.Config, log *slog.Logger) *watchdog {
	dir := ""
	marker := entryMarker{}
	if cfg.Bool(config.Appendonly) {
		dir = cfg.Str(config.Dir)
		marker = newEntryMarker(dir, log)
	}
	w := startWatchdog(log, dir, marker)
	configure := func(string) error {
		threshold := reportDefault
		if ms := cfg.Int(config.BusyReplyThreshold); ms > 0 {
			threshold = max(time.Duration(min(ms, reportPauseMax.Milliseconds()))*time.Millisecond, reportMin)
		}
		w.threshold.Store(int64(threshold))
		return nil
	}
	_ = configure("") // it has no error
	cfg.OnChange(config.BusyReplyThreshold, configure)
	return w
}

// stop ends the watchdog's goroutine, waits for it, and closes the marker file.
func (w *watchdog) stop() {
	close(w.quit)
	<-w.done
	w.mu.Lock()
	defer w.mu.Unlock()
	w.marker.close()
}

// noteLogEnd records the last index of the shard's log, before that log is replayed at startup.
func (w *watchdog) noteLogEnd(groups []nodestatus.Group) {
	for _, g := range groups {
		if g.Group != 0 {
			w.logEnd = g.Last
		}
	}
}

// begin notes that an entry is about to be applied.
func (w *watchdog) begin(e *cluster.Entry) {
	if w == nil {
		return
	}

	w.mu.Lock()
	w.index, w.data = e.Index, e.Data
	w.running = true
	if w.asleep {
		w.asleep = false
		w.wake <- struct{}{}
	}
	// The marker file tells the next process which entry was running. It is written in advance for the entries that may
	// crash the process at once: the one in which the previous process died, and the last ones of the replayed log.
	if e.Index == w.previousCrashIndex || e.Index <= w.logEnd && e.Index+markedEntries > w.logEnd {
		w.marker.set(e.Index)
	}
	w.mu.Unlock()

	if e.Index == w.previousCrashIndex {
		w.log.Warn("the previous process ended while it was applying a log entry, which is now applied again",
			"index", e.Index, "commands", commandsIn(e.Data),
			"next", "if the node runs out of memory or hangs in this entry again, "+w.lastResortAdvice(e.Index))
	}
}

// suspended records which command was running when the current entry was suspended, and whether the entry waits for
// the decision to keep or kill that command.
func (w *watchdog) suspended(command string, awaitsVerdict bool) {
	if w == nil {
		return
	}
	w.mu.Lock()
	w.command, w.awaitsVerdict = command, awaitsVerdict
	w.mu.Unlock()
}

// end notes that the entry is applied, or was abandoned for a snapshot.
func (w *watchdog) end() {
	if w == nil {
		return
	}
	w.mu.Lock()
	w.running = false
	w.data = nil
	w.command = ""
	w.awaitsVerdict = false
	if w.marker.index != 0 {
		w.marker.set(0)
	}
	w.mu.Unlock()
}

// panicked reports the entry in which the engine has panicked. The process ends afterwards.
func (w *watchdog) panicked(command string) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.command = command
	w.marker.set(w.index)
	next := "please report this bug. If the node panics in this entry again after a restart, " +
		w.lastResortAdvice(w.index)
	w.log.Error("a log entry caused a panic", append(w.describe(), "next", next)...)
}

// describe returns the slog attributes that identify the running entry. The data of an entry of up to
// reusedEntryBytesMax bytes is copied, because its buffer may be reused when the entry has ended. REQUIRES: mu is held,
// since the entry must not end meanwhile.
func (w *watchdog) describe() []any {
	data := w.data
	if len(data) <= reusedEntryBytesMax {
		data = bytes.Clone(data)
	}
	attrs := []any{"index", w.index, "commands", commandsOf(data)}
	if w.command != "" {
		attrs = append(attrs, "running", w.command)
	}
	return attrs
}

// commandsOf wraps the data of a Raft entry as a slog value that lists the entry's commands. The data is decoded only
// during logging, after watchdog.mu is released, so that the event loop never waits for a pass over millions of
// arguments.
type commandsOf []byte

// LogValue implements slog.LogValuer by listing the names of the commands in the entry.
func (data commandsOf) LogValue() slog.Value { return slog.AnyValue(commandsIn(data)) }

// lastResortAdvice returns instructions for the operator on getting past the entry at index, if that entry keeps
// hanging or crashing the node.
func (w *watchdog) lastResortAdvice(index uint64) string {
	if w.dir == "" {
		return "stop all nodes of this shard and start them again, which loses the data, as it is in memory only"
	}
	return fmt.Sprintf("stop all nodes of this shard, and run on this node only: foxtail recover %s --before %d "+
		"(it lists this entry and the later writes, and asks before it drops them)", launch.Quote(w.dir), index)
}

// sighting records which entry the watchdog's goroutine saw at its last check, and since when.
type sighting struct {
	index       uint64
	since       time.Time
	reportedAge time.Duration // the entry's age at the last report; 0: there was none
}

// isReportDue reports whether an entry that is still running must be reported now. The first report comes at the
// threshold. The pauses between later reports double, up to reportPauseMax.
func (s *sighting) isReportDue(now time.Time, threshold time.Duration) bool {
	pause := min(s.reportedAge, reportPauseMax)
	return now.Sub(s.since) >= max(threshold, s.reportedAge+pause)
}

// activity is what the loop has done since the watchdog's last check.
type activity uint8

const (
	activityIdle     activity = iota // no entry is running, and none has begun
	activityNewEntry                 // another entry has begun
	activityRunning                  // the same entry is still running
	activityDeciding                 // the same entry waits for the decision to keep or kill long work
)

// observation is the result of one check.
type observation struct {
	activity activity
	index    uint64 // the entry that began last
	attrs    []any  // the description of the entry, if it is still running and a description was requested
}

// run is the watchdog's goroutine. It inspects the running entry once per watchdogPeriod. While the node is idle, the
// channel tick stays nil, so the goroutine sleeps until an entry begins.
func (w *watchdog) run() {
	defer close(w.done)
	var seen sighting
	for {
		var tick <-chan time.Time
		if !w.inspect(&seen, time.Now()) {
			tick = time.After(watchdogPeriod)
		}
		select {
		case <-tick:
		case <-w.wake:
		case <-w.quit:
			return
		}
	}
}

// inspect performs one watchdog check: it logs a warning if the entry in seen is still running and a report is due,
// and updates seen. It returns true if no entry is running and none has begun since the last check.
func (w *watchdog) inspect(seen *sighting, now time.Time) (isIdle bool) {
	age := now.Sub(seen.since)
	isReportDue := seen.isReportDue(now, time.Duration(w.threshold.Load()))
	found := w.observe(seen.index, isReportDue)

	switch found.activity {
	case activityRunning, activityDeciding:
		if isReportDue {
			w.reportLongEntry(found, age)
			seen.reportedAge = age
		}
	case activityIdle, activityNewEntry:
		if wasReported := seen.reportedAge > 0; wasReported {
			w.log.Info("the long log entry has ended", "index", seen.index, "after", age.Round(time.Second))
		}
		*seen = sighting{index: found.index, since: now}
	}
	return found.activity == activityIdle
}

// observe compares the log entry that is being applied with the entry of the last check. If that entry is still
// running, observe records it in the marker file, so that the next start can name an entry that has killed the process.
// If the node is idle, observe sets w.asleep, so that the next entry wakes the watchdog's goroutine. The caller logs
// the result, because the event loop also takes w.mu, and must never wait for logging.
func (w *watchdog) observe(lastIndex uint64, wantsDescription bool) observation {
	w.mu.Lock()
	defer w.mu.Unlock()
	isSameEntry := w.index == lastIndex
	w.asleep = isSameEntry && !w.running
	if !isSameEntry {
		return observation{activity: activityNewEntry, index: w.index}
	}
	if !w.running {
		return observation{activity: activityIdle, index: w.index}
	}

	w.marker.set(w.index)
	found := observation{activity: activityRunning, index: w.index}
	if w.awaitsVerdict {
		found.activity = activityDeciding
	}
	if wantsDescription {
		found.attrs = w.describe()
	}
	return found
}

// reportLongEntry warns of an entry that has been running for the given time.
func (w *watchdog) reportLongEntry(entry observation, age time.Duration) {
	attrs := append(entry.attrs, "for", age.Round(time.Second))
	if entry.activity == activityDeciding {
		w.log.Warn("a log entry waits for the leader's decision, and all later commands wait for the entry",
			append(attrs, "next", "check with foxtail status that this shard has a leader and a quorum")...)
		return
	}
	next := "wait, or end it with SCRIPT KILL or FUNCTION KILL, or after -UNKILLABLE with FOXTAIL KILL. " +
		"If it does not end, " + w.lastResortAdvice(entry.index)
	w.log.Warn("a log entry is still being applied, and all later commands wait for it", append(attrs, "next", next)...)
}

// entryMarker is a file that holds the index of the log entry being applied. If the process is killed, for example for
// lack of memory, the next process can report which entry was running. The file is not synced, because it is only a
// diagnostic and need not survive a power failure. The zero value has no file. The format, with sizes in bytes, is:
//
//	version 1 | index 8, or 0 for none | CRC-32 of the preceding bytes 4
type entryMarker struct {
	path  string
	log   *slog.Logger
	file  *os.File // opened by the first write
	index uint64   // the entry index that this process last wrote to the file
}

const (
	markerName    = "applying"
	markerVersion = 1
	markerBytes   = 13
)

// newEntryMarker prepares the file in dir that tells the next process which log entry was running at a crash. The file
// is opened by the first write.
func newEntryMarker(dir string, log *slog.Logger) entryMarker {
	return entryMarker{path: filepath.Join(dir, markerName), log: log}
}

// encodeMarker returns the contents of the marker file for a log index: a version byte, the index, and a checksum.
func encodeMarker(index uint64) []byte {
	b := binary.LittleEndian.AppendUint64([]byte{markerVersion}, index)
	return binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b))
}

// read returns the index of the entry that the previous process was applying when it died. It returns 0 if there was
// none, or if the file is invalid, as it can be after a power loss.
func (m *entryMarker) read() uint64 {
	if m.path == "" {
		return 0
	}
	b, err := os.ReadFile(m.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Debug("cannot read which entry the previous process was applying", "error", err)
	}
	if len(b) != markerBytes {
		return 0
	}
	if index := binary.LittleEndian.Uint64(b[1:]); string(b) == string(encodeMarker(index)) {
		return index
	}
	return 0
}

// set records the index of the entry that is being applied, or 0 for none. A write error, as on a full disk, is only
// logged at debug level: it must not stop the node, and writes to the Raft log report the same problem.
func (m *entryMarker) set(index uint64) {
	if m.path == "" || index == m.index {
		return
	}
	m.index = index
	var err error
	if m.file == nil {
		m.file, err = os.OpenFile(m.path, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err == nil {
		_, err = m.file.WriteAt(encodeMarker(index), 0)
	}
	if err != nil {
		m.log.Debug("cannot record which entry is being applied", "error", err)
	}
}

// close closes the file. Later calls of set do nothing.
func (m *entryMarker) close() {
	if m.file != nil {
		if err := m.file.Close(); err != nil {
			m.log.Debug("cannot record which entry is being applied", "error", err)
		}
	}
	*m = entryMarker{}
}
