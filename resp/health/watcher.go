package health

import (
	"slices"
	"sync"
	"time"
)

// When a node starts, joins or stops, its peers notice at different moments. A single status can then look like a fault
// of the network, whose advice would be wrong.

// momentaryKinds are the findings that such a disagreement causes.
var momentaryKinds = []Kind{"cut-off", "cut-from-leader", "silent", "never-reached", "no-majority", "unexplained"}

// A Watcher doubts a finding of the momentaryKinds for confirmationSeconds. The start of a node renews the doubt, but
// only during renewalTime, because a node can restart without end.
const (
	confirmationSeconds = 3
	renewalTime         = 10 * time.Second
)

// Watcher judges the successive statuses of one node. The zero value is ready, and the methods are safe for concurrent
// use.
type Watcher struct {
	mu        sync.Mutex
	doubtedAt map[Kind]time.Time // when a status last lacked the kind, or had a node that had just started
	foundAt   map[Kind]time.Time // since when each status has had the kind
}

// Judge is like the function Judge, but omits a finding on connections until that finding has lasted for a few seconds.
// The statement on reads and writes is never delayed.
func (w *Watcher) Judge(nodes []Node, now time.Time) Report {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.doubtedAt == nil {
		w.doubtedAt, w.foundAt = map[Kind]time.Time{}, map[Kind]time.Time{}
	}

	hasJustStarted := func(n Node) bool { return n.State == Up && n.UptimeInSeconds < confirmationSeconds }
	return judge(nodes, func(found []finding) []finding {
		for _, kind := range momentaryKinds {
			isFound := slices.ContainsFunc(found, func(f finding) bool { return f.Kind == kind })
			if !isFound {
				delete(w.foundAt, kind)
			} else if w.foundAt[kind].IsZero() {
				w.foundAt[kind] = now
			}
			if !isFound || slices.ContainsFunc(nodes, hasJustStarted) && now.Sub(w.foundAt[kind]) < renewalTime {
				w.doubtedAt[kind] = now
			}
		}
		return slices.DeleteFunc(slices.Clone(found), func(f finding) bool {
			return now.Sub(w.doubtedAt[f.Kind]) < confirmationSeconds*time.Second
		})
	})
}
