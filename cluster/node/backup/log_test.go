package backup

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// Who looks for the FLUSHALL that has taken his data must not find one for each database that has moved.
func TestLogShowsNoFlushForACopy(t *testing.T) {
	var batch engine.BatchWriter
	batch.BeginCopy(7)
	var out strings.Builder
	p := printer{out: &out, pattern: []byte("key")}
	err := p.Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}})
	if err != nil || !strings.Contains(out.String(), " 8 - (a full copy begins") {
		t.Error(out.String(), err)
	}
}
