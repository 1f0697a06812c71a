package core

import (
	"io"
	"math/rand/v2"
	"runtime"
	"strconv"
	"testing"
	"time"
)

func BenchmarkVectorSet(b *testing.B) {
	const dim = 128
	n, r := vectorNode(b, 1000, dim), rand.New(rand.NewPCG(3, 4))
	b.Run("VSIM", func(b *testing.B) {
		search := argsOf("VSIM", "v", "FP32", fp32(randomVector(r, dim)...), "WITHSCORES")
		for cmd := Lookup(search[0]); b.Loop(); n.reply.out = n.reply.out[:0] {
			n.e.View(0, cmd, search, n.nowMs, &n.reply, ShortRead)
		}
	})
	b.Run("VADD", func(b *testing.B) {
		add := argsOf("VADD", "v", "FP32", fp32(randomVector(r, dim)...), "")
		for i := 0; b.Loop(); i++ {
			add[4] = strconv.AppendInt(add[4][:0], int64(r.IntN(1_000_000)), 10)
			n.batch.Command(0, add)
			if i%100 == 0 {
				n.apply()
				n.log, n.reply.out = nil, n.reply.out[:0]
			}
		}
	})
}

// BenchmarkMillionVectors takes a set through a snapshot and a restore, which needs 4 GB. Run it with -benchtime 1x.
func BenchmarkMillionVectors(b *testing.B) {
	const count, dim = 1_000_000, 768
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	empty := heap()
	n := vectorNode(b, count, dim)
	b.ReportMetric((heap()-empty)/count, "heap-B/vector")
	b.ReportMetric(float64(n.vectorSet("v").Bytes())/count, "counted-B/vector")

	add := argsOf("VADD", "v", "FP32", fp32(make([]float32, dim)...), "123456")
	start := time.Now()
	s := n.e.Snapshot()
	defer s.Release()
	n.do(add)
	b.ReportMetric(float64(time.Since(start).Microseconds()), "us/snapshot+VADD")

	start = time.Now()
	if _, err := s.WriteTo(io.Discard); err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(time.Since(start).Seconds(), "s/write")

	start = time.Now()
	r, w := io.Pipe()
	go func() {
		_, err := s.WriteTo(w)
		w.CloseWithError(err)
	}()
	var err error
	if n.e, err = Restore(DefaultOptions(), r); err != nil || n.vectorSet("v").Len() != count {
		b.Fatal("the set is not restored: ", err)
	}
	b.ReportMetric(time.Since(start).Seconds(), "s/write+restore")
}
