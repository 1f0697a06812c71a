package replicaof

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
)

func TestSearchWritesOfAPrimaryAreSkippedUntilTheLevelRises(t *testing.T) {
	for _, line := range []string{"FT.SUGADD d text 1", "FT.SUGDEL d text", "FT.SYNUPDATE i g a", "_FT.SYNUPDATE i g a",
		"FT.ADD i k 1 FIELDS f v", "FT.DEL i k"} {
		var log bytes.Buffer
		link := &sourceLink{f: new(Replicator)}
		link.f.log = slog.New(slog.NewTextHandler(&log, nil))
		s, args := stream{link: link, inside: true}, bytes.Fields([]byte(line))
		for queued, level := range []int64{5, 6} {
			link.level.Store(level)
			if err := s.take(0, 1, args); err != nil || len(s.queued) != queued {
				t.Errorf("%s at level %d: %d commands are queued, error %v", line, level, len(s.queued), err)
			}
		}
		if want := "there is no " + strings.TrimPrefix(string(args[0]), "_"); !strings.Contains(log.String(), want) {
			t.Errorf("the log has %q, want %q", log.String(), want)
		}
	}
}
