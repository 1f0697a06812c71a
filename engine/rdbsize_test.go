package engine_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/rdbsize"
	"github.com/laurocaetano/foxtail/engine/value"
)

// payloadSink keeps the last bulk reply of an entry.
type payloadSink struct {
	engine.Sink
	reply payloadReply
}

type payloadReply struct {
	engine.Reply
	t       *testing.T
	payload []byte
}

func (s *payloadSink) Reply(int) engine.Reply { return &s.reply }
func (s *payloadSink) Done()                  {}
func (r *payloadReply) Bulk(b []byte)         { r.payload = bytes.Clone(b) }
func (r *payloadReply) Err(e engine.Error)    { r.t.Fatal(e) }

// This test is not in package rdbsize, because go test would compile the whole engine again for that package.
func TestRDBSizeBoundCoversTheDecoder(t *testing.T) {
	for _, commands := range []string{
		"APPEND k $", "SADD k $", "HSET k $ $", "ZADD k 1 $", "RPUSH k $ $ $ $ $ $ $ $", "HSETEX k EX 99 FIELDS 1 $ v",
		"XADD k * f $", "XADD k IDMP $ $ * f v",
		"XADD k * f v|XGROUP CREATE k $ 0|XREADGROUP GROUP $ c COUNT 2 STREAMS k >",
		"BF.INSERT k CAPACITY 10 ERROR 1e-9 EXPANSION 9 ITEMS $",
		`JSON.SET k . [] NX|JSON.ARRAPPEND k .` + strings.Repeat(` {"name":"$"}`, 10),
	} {
		for _, suffix := range []string{"", strings.Repeat("x", 100)} {
			var b engine.BatchWriter
			for i := range 1000 {
				for command := range strings.SplitSeq(strings.ReplaceAll(commands, "$", fmt.Sprint(i, suffix)), "|") {
					b.Command(0, bytes.Fields([]byte(command)))
				}
			}
			b.Command(0, bytes.Fields([]byte("DUMP k")))
			sink := payloadSink{reply: payloadReply{Reply: engine.Discard, t: t}}
			if err := engine.New(engine.Options{}).Apply(engine.Entry{Index: 1, Data: b.Bytes()}, &sink); err != nil {
				t.Fatal(err)
			}
			p, version, _ := value.OpenRDB(sink.reply.payload, value.RDBVersionMax, false)
			asked, w := 0, value.Workspace{Config: &value.Config{Limits: value.DefaultLimits()}}
			meter := value.RDBMeter{Fits: func(bytes int) bool { asked = max(asked, bytes); return true }}
			_, ok := meter.Read(&w, p, version, 1<<30)
			bound, isKnown := rdbsize.Of(p, w.Config.Limits.ListMaxListpackSize, func(int) {})
			if !ok || !isKnown || bound < asked || bound > asked*3/2 {
				t.Errorf("%s: the decoder asks for %d bytes (%v), and the bound is %d (%v)",
					commands, asked, ok, bound, isKnown)
			}
		}
	}
}
