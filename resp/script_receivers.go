package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/pubsub"
)

// These limits bound the work of noteReceivers on the event loop.
const (
	surveyedArgsMax = 1 << 14 // the keys and arguments that are examined for one script or transaction
	surveyedSizeMax = 1 << 10 // a longer argument is not taken for a channel
)

// noteReceivers records in b how many subscribers a message to each key and argument of the given scripts would reach.
// The scripts, which form the next operation, get these numbers from PUBLISH. Other commands among steps are ignored.
func (s *Server) noteReceivers(b *Batch, steps ...queuedCommand) {
	survey, hasTopics := pubsub.NewSurvey(&s.pushes.pubsub, &s.peers.others)
	if !hasTopics || s.engine().Level() < engine.ReceiversLevel {
		return
	}
	const firstKey = 3 // behind the command, the script and the number of keys
	left := surveyedArgsMax
	for _, st := range steps {
		if st.cmd.row.Flags&engine.CatScripting == 0 {
			continue
		}
		for i := firstKey; i < len(st.args) && left > 0; i++ {
			if name := st.args[i]; len(name) <= surveyedSizeMax {
				plain, shard := survey.Receivers(name)
				s.writes.receivers.Add(name, plain, shard)
			}
			left--
		}
	}
	b.enc.NoteReceivers(&s.writes.receivers)
}
