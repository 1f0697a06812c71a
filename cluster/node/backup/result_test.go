package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/access"
)

// A key may be added to this result and to the manual, but never renamed or removed.
func TestResultHasStableAndDocumentedKeys(t *testing.T) {
	d, to := newTestNode(t, 9, nil), dirStore{t.TempDir()}
	d.write("SET", "a", "1")
	at := time.Now()
	h := markAt(t, d, to, at)
	s := h.spans()[0]

	found, shards, err := CheckOptions{}.check(t.Context(), to, io.Discard)
	var got strings.Builder
	if err := errors.Join(err, access.WriteJSON(&got, Result{Outcome: found.outcome(), Shards: shards})); err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf(`{"result":"good","error":"","shards":[{"cluster":%q,"shard":1,"ranges":[{"fromUnixMs":%d,`+
		`"fromEntry":%d,"toUnixMs":%d,"toEntry":%d,"bytes":%d}]}]}`+"\n", h.clusterID(), s.base.toMs,
		s.base.last.Index, max(at.UnixMilli(), s.endMs), s.end.Index, s.base.Size+sizeOf(s.logs))
	if got.String() != want {
		t.Errorf("got %swant %s", &got, want)
	}

	manual, err := os.ReadFile("../../../docs/reference/json.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range regexp.MustCompile(`"(\w+)":`).FindAllStringSubmatch(want, -1) {
		if !strings.Contains(string(manual), "`"+key[1]+"`") {
			t.Errorf("the manual lacks the key %s", key[1])
		}
	}
}
