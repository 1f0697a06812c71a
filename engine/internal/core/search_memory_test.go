package core

import (
	"strings"
	"testing"
)

func TestHugePhraseInATransactionIsRefusedUnderAMemoryLimit(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.limited(testLimit, pipelineOf("DEL a", "FT.CREATE i SCHEMA t TEXT"))
	for words, want := range map[int]string{1000: "*1 *1 :0", 100_000: "*1 -" + string(errNoRoom)} {
		search := append(args("FT.SEARCH i"), []byte(`"`+strings.Repeat("b ", words)+`"`))
		got := n.limited(testLimit, func(b *BatchWriter) { b.Exec(0, nil, []Queued{{Args: search}}) })
		if got != want {
			t.Errorf("%d words: got %q, want %q", words, got, want)
		}
	}
}
