package hotkeys

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// reply writes the reply of HOTKEYS GET. Which fields it has depends on the options, so the fields are collected first:
// the length of the map precedes them.
func (s *session) reply(r engine.Reply) {
	isSampled := s.slots != nil && s.sampleRatio > 1
	hasSlots := s.slots != nil

	var fields []func()
	field := func(shown bool, name string, write func()) {
		if shown {
			fields = append(fields, func() { r.BulkString(name); write() })
		}
	}
	number := func(shown bool, name string, n int64) { field(shown, name, func() { r.Int(n) }) }

	active := int64(0)
	if s.isActive {
		active = 1
	}
	number(true, "tracking-active", active)
	number(true, "sample-ratio", s.sampleRatio)
	field(true, "selected-slots", func() { s.replySlots(r) })
	number(isSampled, "sampled-commands-selected-slots-us", s.time.sampled/1000)
	number(hasSlots, "all-commands-selected-slots-us", s.time.selected/1000)
	number(true, "all-commands-all-slots-us", s.time.all/1000)
	number(isSampled, "net-bytes-sampled-commands-selected-slots", s.bytes.sampled)
	number(hasSlots, "net-bytes-all-commands-selected-slots", s.bytes.selected)
	number(true, "net-bytes-all-commands-all-slots", s.bytes.all)
	number(true, "collection-start-time-unix-ms", s.began.unixMs)
	number(true, "collection-duration-ms", (s.ended.mono - s.began.mono).Milliseconds())
	number(s.tracksTime, "total-cpu-time-user-ms", int64(1000*(s.ended.user-s.began.user)))
	number(s.tracksTime, "total-cpu-time-sys-ms", int64(1000*(s.ended.system-s.began.system)))
	number(s.tracksBytes, "total-net-bytes", s.bytes.sampled)
	field(s.tracksTime, "by-cpu-time-us", func() { replyHeavy(r, s.time.keys.Top(int(s.count)), 1000) })
	field(s.tracksBytes, "by-net-bytes", func() { replyHeavy(r, s.bytes.keys.Top(int(s.count)), 1) })

	r.Array(1)
	r.Map(len(fields))
	for _, write := range fields {
		write()
	}
}

// replyHeavy replies with each key and its cost, divided by unit.
func replyHeavy(r engine.Reply, keys []stats.Heavy, unit int64) {
	r.Array(2 * len(keys))
	for _, k := range keys {
		r.BulkString(k.Key)
		r.Int(k.Sum / unit)
	}
}

// replySlots replies with the ranges of selected slots. A range has its first and its last slot, or only one number if
// both are the same.
func (s *session) replySlots(r engine.Reply) {
	type slotRange struct{ first, last int }
	var ranges []slotRange
	for slot := range engine.Slots {
		switch n := len(ranges); {
		case s.slots != nil && !s.slots[slot]:
		case n > 0 && ranges[n-1].last == slot-1:
			ranges[n-1].last = slot
		default:
			ranges = append(ranges, slotRange{slot, slot})
		}
	}
	r.Array(len(ranges))
	for _, x := range ranges {
		r.Array(min(x.last-x.first+1, 2))
		r.Int(int64(x.first))
		if x.last > x.first {
			r.Int(int64(x.last))
		}
	}
}
