package resp

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// hotKeys is HOTKEYS: which keys cost this node most time and most bytes. While it is on, the logs of COMMANDLOG want
// to hear of every call, and the meter passes these on. So no request pays for it while it is off.
type hotKeys struct {
	*env
	hotKeysOptions

	isOn         bool
	began, ended cpuSample
	time, bytes  hotMetric // ns; of requests and replies
	keys         [8][]byte // scratch
}

type hotKeysOptions struct {
	ofTime, ofBytes bool
	count           int64
	duration        time.Duration // 0: until HOTKEYS STOP
	sample          int64         // one call of so many counts for its keys
	slots           []bool        // nil: all
}

type cpuSample struct {
	Instant
	user, system float64 // seconds of processor time
}

type hotMetric struct {
	all, selected, sampled int64 // of all calls, those in the slots, and those of the sample among these
	keys                   stats.Heaviest
}

const (
	hotKeysCountMax   = 64
	hotKeysSecondsMax = 1_000_000
)

const ofHotKeys = engine.Admin | engine.NoScript

var _ = sessionCommand("hotkeys|help", 2, anytime, cmdHelp)
var _ = sessionCommand("hotkeys|start", -2, ofHotKeys, cmdHotkeysStart)

func cmdHotkeysStart(c *Conn, args [][]byte, r engine.Reply) {
	m := &c.srv.meter
	if m.isFindingHotKeys() {
		r.Err("ERR hotkey tracking session already in progress")
		return
	}
	h := &hotKeys{env: m.env, isOn: true}
	if e := h.parse(args[2:], c.mode == Cluster); e != "" {
		r.Err(e)
		return
	}
	h.began, m.hot = h.moment(), h
	m.configure()
	r.OK()
}

var _ = sessionCommand("hotkeys|stop", 2, ofHotKeys, cmdHotkeysStop)

func cmdHotkeysStop(c *Conn, _ [][]byte, r engine.Reply) {
	if !c.srv.meter.isFindingHotKeys() {
		r.Null()
		return
	}
	c.srv.meter.stopHotKeys()
	r.OK()
}

var _ = sessionCommand("hotkeys|reset", 2, ofHotKeys, cmdHotkeysReset)

func cmdHotkeysReset(c *Conn, _ [][]byte, r engine.Reply) {
	if c.srv.meter.isFindingHotKeys() {
		r.Err("ERR hotkey tracking session in progress, stop tracking first")
		return
	}
	c.srv.meter.hot = nil
	r.OK()
}

var _ = sessionCommand("hotkeys|get", 2, ofHotKeys, cmdHotkeysGet)

func cmdHotkeysGet(c *Conn, _ [][]byte, r engine.Reply) {
	h := c.srv.meter.hot
	if h == nil {
		r.Null()
		return
	}
	if c.srv.meter.isFindingHotKeys() {
		h.ended = h.moment()
	}
	isSampled, hasSlots := h.slots != nil && h.sample > 1, h.slots != nil
	var fields []func()
	field := func(shown bool, name string, write func()) {
		if shown {
			fields = append(fields, func() { r.BulkString(name); write() })
		}
	}
	number := func(shown bool, name string, n int64) { field(shown, name, func() { r.Int(n) }) }
	number(true, "tracking-active", int64(b2i(h.isOn)))
	number(true, "sample-ratio", h.sample)
	field(true, "selected-slots", func() { h.replySlots(r) })
	number(isSampled, "sampled-commands-selected-slots-us", h.time.sampled/1000)
	number(hasSlots, "all-commands-selected-slots-us", h.time.selected/1000)
	number(true, "all-commands-all-slots-us", h.time.all/1000)
	number(isSampled, "net-bytes-sampled-commands-selected-slots", h.bytes.sampled)
	number(hasSlots, "net-bytes-all-commands-selected-slots", h.bytes.selected)
	number(true, "net-bytes-all-commands-all-slots", h.bytes.all)
	number(true, "collection-start-time-unix-ms", h.began.UnixMs)
	number(true, "collection-duration-ms", (h.ended.Mono - h.began.Mono).Milliseconds())
	number(h.ofTime, "total-cpu-time-user-ms", int64(1000*(h.ended.user-h.began.user)))
	number(h.ofTime, "total-cpu-time-sys-ms", int64(1000*(h.ended.system-h.began.system)))
	number(h.ofBytes, "total-net-bytes", h.bytes.sampled)
	field(h.ofTime, "by-cpu-time-us", func() { replyHeavy(r, h.time.keys.Top(int(h.count)), 1000) })
	field(h.ofBytes, "by-net-bytes", func() { replyHeavy(r, h.bytes.keys.Top(int(h.count)), 1) })
	r.Array(1)
	r.Map(len(fields))
	for _, write := range fields {
		write()
	}
}

func replyHeavy(r engine.Reply, keys []stats.Heavy, unit int64) {
	r.Array(2 * len(keys))
	for _, k := range keys {
		r.BulkString(k.Key)
		r.Int(k.Sum / unit)
	}
}

// replySlots replies with the first and the last slot of each range, or with its only one.
func (h *hotKeys) replySlots(r engine.Reply) {
	var ranges []slotRange
	for slot := range engine.Slots {
		switch n := len(ranges); {
		case h.slots != nil && !h.slots[slot]:
		case n > 0 && ranges[n-1].last == slot-1:
			ranges[n-1].last = slot
		default:
			ranges = append(ranges, slotRange{slot, slot})
		}
	}
	r.Array(len(ranges))
	for _, x := range ranges {
		r.Array(1 + b2i(x.last > x.first))
		if r.Int(int64(x.first)); x.last > x.first {
			r.Int(int64(x.last))
		}
	}
}

// isFindingHotKeys reports whether HOTKEYS is on, and ends it if its time is over.
func (m *meter) isFindingHotKeys() bool {
	h := m.hot
	if h != nil && h.isOn && h.duration > 0 && m.now.Mono >= h.began.Mono+h.duration {
		m.stopHotKeys()
		h.ended.Mono = h.began.Mono + h.duration
	}
	return h != nil && h.isOn
}

func (m *meter) stopHotKeys() {
	m.hot.isOn, m.hot.ended = false, m.hot.moment()
	m.configure()
}

func (h *hotKeys) moment() cpuSample {
	user, system := stats.CPUSeconds()
	return cpuSample{h.now, user, system}
}

// note adds what a log of COMMANDLOG hears of a call. args are nil if they are not known.
func (h *hotKeys) note(log int, cmd *command, amount int64, args [][]byte) {
	metric, isWanted := &h.bytes, h.ofBytes
	if log == stats.SlowCalls {
		metric, isWanted = &h.time, h.ofTime
	}
	metric.all += amount
	var keys [][]byte
	if args != nil {
		keys, _ = cmd.row.KeysOf(args, h.keys[:0]) // those before a wrong count are keys, too
		defer clear(h.keys[:])
	}
	if h.slots != nil && (len(keys) == 0 || !h.slots[engine.SlotOf(keys[0])]) {
		return
	}
	if metric.selected += amount; h.sample > 1 && h.rand.Int64N(h.sample) > 0 {
		return
	}
	if metric.sampled += amount; isWanted {
		for _, key := range keys {
			metric.keys.Add(key, amount/int64(len(keys)))
		}
	}
}

// parse reads the arguments of HOTKEYS START.
func (o *hotKeysOptions) parse(args [][]byte, hasSlots bool) (e engine.Error) {
	o.count, o.sample = 10, 1
	if args, e = o.parseMetrics(args); e != "" {
		return e
	}
	for len(args) >= 2 && e == "" {
		option, arg := strings.ToLower(string(clip(args[0]))), args[1]
		switch args = args[2:]; {
		case option == "count":
			o.count, e = parseUpTo(arg, hotKeysCountMax, "COUNT")
		case option == "duration":
			var seconds int64
			seconds, e = parseUpTo(arg, hotKeysSecondsMax, "DURATION")
			o.duration = time.Duration(seconds) * time.Second
		case option == "sample":
			if o.sample, e = parseUpTo(arg, math.MaxInt32, ""); e != "" {
				e = "ERR SAMPLE ratio must be positive"
			}
		case option == "slots" && !hasSlots:
			e = "ERR SLOTS parameter cannot be used in non-cluster mode"
		case option == "slots":
			args, e = o.parseSlots(arg, args)
		default:
			e = engine.ErrSyntax
		}
	}
	if e == "" && len(args) > 0 {
		return engine.ErrSyntax
	}
	return e
}

// parseUpTo reads a number from 1 on.
func parseUpTo(arg []byte, most int64, what string) (int64, engine.Error) {
	n, ok := value.ParseInt(arg)
	if !ok || n < 1 || n > most {
		return 0, engine.Error(fmt.Sprintf("ERR %s must be between 1 and %d", what, most))
	}
	return n, ""
}

func (o *hotKeysOptions) parseMetrics(args [][]byte) (rest [][]byte, e engine.Error) {
	if len(args) < 2 || !engine.EqualFold(args[0], "metrics") {
		return nil, "ERR METRICS parameter is required"
	}
	n, e := parseUpTo(args[1], 2, "")
	switch args = args[2:]; {
	case e != "":
		return nil, "ERR METRICS count must be > 0 and <= 2"
	case int(n) > len(args):
		return nil, "ERR METRICS count does not match number of metric types provided"
	}
	for _, arg := range args[:n] {
		name := strings.ToUpper(string(clip(arg)))
		if name == "CPU" && o.ofTime || name == "NET" && o.ofBytes {
			return nil, engine.Error("ERR METRICS " + name + " defined more than once!")
		}
		o.ofTime, o.ofBytes = o.ofTime || name == "CPU", o.ofBytes || name == "NET"
	}
	if !o.ofTime && !o.ofBytes {
		return nil, "ERR METRICS no valid metrics passed. Supported: CPU|NET"
	}
	return args[n:], ""
}

func (o *hotKeysOptions) parseSlots(count []byte, args [][]byte) (rest [][]byte, e engine.Error) {
	n, e := parseUpTo(count, engine.Slots, "SLOTS count")
	switch {
	case e != "":
		return nil, e
	case int(n) > len(args):
		return nil, "ERR not enough slot numbers provided"
	}
	o.slots = make([]bool, engine.Slots)
	for _, arg := range args[:n] {
		switch slot, ok := engine.ParseSlot(arg); {
		case !ok:
			return nil, engine.ErrSlot
		case o.slots[slot]:
			return nil, "ERR duplicate slot number"
		default:
			o.slots[slot] = true
		}
	}
	return args[n:], ""
}
