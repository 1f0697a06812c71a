package node

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// Group 0 wakes the partitioner, and so does the end of each step.
func TestPartitionerWakesOnMetadataAndCompletedSteps(t *testing.T) {
	l := newLone(t)
	l.node.Places().WantCut(func(err error) {
		if err != nil {
			t.Error(err)
		}
	})
	l.until("database 0 is cut", time.Second, func() bool { _, divided := l.node.Places().Cut(); return divided })
}

func TestIdleTasksScheduleNoWakeup(t *testing.T) {
	l := newLone(t)
	l.until("all tasks are idle", time.Second, func() bool { return l.tasks.Due() == turn.Never })
}

type reader struct {
	owner
	hasNews bool
}

func (r *reader) Readable() { r.hasNews = true }

func TestPipesWakeUp(t *testing.T) {
	l, r := newLone(t), &reader{}
	l.until("the pipes sleep", time.Second, func() bool { return l.pipes.isAsleep })
	if _, err := l.pipes.open(1, l.node.Number, []byte(`{"proto":2}`), r).Write([]byte("PING\r\n")); err != nil {
		t.Fatal(err)
	}
	l.until("there is a reply", time.Second, func() bool { return r.hasNews })
}

func TestDocListsEachFile(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	listed := []string{"doc.go"}
	for _, m := range regexp.MustCompile(`//\t(\w+\.go) `).FindAllSubmatch(doc, -1) {
		listed = append(listed, string(m[1]))
	}
	files, err := filepath.Glob("*.go")
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	slices.Sort(listed)
	if err != nil || !slices.Equal(listed, files) {
		t.Errorf("doc.go lists\n%v, and there are\n%v: %v", listed, files, err)
	}
}
