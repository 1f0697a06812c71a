package manual

import (
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

func TestRedisExamplesGiveDocumentedReplies(t *testing.T) {
	for _, p := range readPages(t) {
		blocks := slices.DeleteFunc(p.blocks, func(b block) bool { return b.language != "redis" || b.isSkipped() })
		if len(blocks) == 0 {
			continue
		}
		t.Run(p.name(), func(t *testing.T) {
			t.Parallel()
			node := harness.Start(t, 1, strings.Fields(blocks[0].instructions["node"])...).Nodes[0]
			remote := transcript.NewRemote(transcript.Server{
				Proto: 2,
				Dial:  func(string) (transcript.Stream, error) { return harness.Dial(node.Addr()) },
			})
			defer remote.Close()
			vars := variables{}
			for _, b := range blocks {
				vars.declare(b)
				exchanges, err := b.exchanges("> ")
				must(t, err)
				for _, e := range exchanges {
					what := b.place + ": " + strings.TrimSpace(e.command)
					if b.has("retry") {
						harness.Within(t, harness.WaitMax, what, func() error { return send(remote, vars, e) })
					} else if err := send(remote, vars, e); err != nil {
						t.Errorf("%s: %v", what, err)
					}
				}
			}
		})
	}
}

// send runs one command, and compares its reply with the page.
func send(remote *transcript.Remote, vars variables, e exchange) error {
	args, err := transcript.SplitArgs(strings.TrimSpace(vars.expand(e.command)))
	if err != nil {
		return err
	}
	reply, isBlocked, err := remote.Do("", args)
	if err == nil && isBlocked {
		reply, err = remote.Next("")
	}
	if err != nil {
		return err
	}
	return vars.match(e.output, reply.String())
}
