package health

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// stuckPartitioning finds a change stream that keeps the partitioning of database 0 from beginning.
func stuckPartitioning(v *view) []finding {
	stream, n := v.firstReported(func(n *Node) string { return n.PartitioningAwaitsStream })
	if n == nil {
		return nil
	}

	f := finding{
		Kind: "partitioning-stuck", Headline: "The partitioning of database 0 waits for a change stream",
		Detail: "A partitioned database cannot record its changes, but database 0 records them in " + stream +
			". No hash slots move until that stream is deleted.",
		Nodes: []string{n.ID},
	}
	// The node quotes the key, and truncates a long one. A shell cannot pass a null byte.
	const keyBytesMax = 128
	if key, err := strconv.Unquote(stream); err == nil && len(key) < keyBytesMax && !strings.Contains(key, "\x00") {
		f.Steps = []Step{step(deleteStream, "When the consumers of the stream no longer need it, delete the stream",
			cli(v.host, "DEL "+launch.Quote(key)))}
	}
	return []finding{f}
}

// stuckCopy finds a move to this shard, or a REPLICAOF, that makes no progress.
func stuckCopy(v *view) []finding {
	reason, n := v.firstReported(func(n *Node) string { return n.Stuck.Reason })
	if n == nil {
		return nil
	}

	f := finding{Seconds: n.Stuck.Seconds, Nodes: []string{n.ID}, Detail: capitalized(reason) + "."}
	if failures := n.Stuck.Failures; failures > 0 {
		f.Detail = fmt.Sprintf("%d attempts have failed. The last error: %s.", failures,
			strings.TrimSuffix(reason, "."))
	}
	f.Detail += " The copy continues automatically once that cause is removed."

	if move, from := n.Stuck.Move, fmt.Sprint(n.Stuck.FromShard); move != "" {
		f.Kind, f.Headline = "move-stuck", "The move of "+move+" from shard "+from+" is stuck"
		what := strings.NewReplacer("database", "DB", "slots", "SLOTS").Replace(move)
		f.Steps = []Step{step(CancelMove, "To leave "+move+" on shard "+from+" instead, cancel the move",
			cli(v.host, "FOXTAIL MOVE "+what+" TO "+from))}
		return []finding{f}
	}

	if len(sourceLost(v)) > 0 { // sourceLost already reports the same error.
		return nil
	}
	f.Kind, f.Headline = "import-stuck", "Replication from "+n.primary()+" is stuck"
	return []finding{f}
}
