package node

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

// linkFailures remembers why the links to a source fail. The next attempt may take long until it fails in the same way,
// and an operator must see the reason all the time.
type linkFailures struct {
	count   int // since the shard last made progress
	text    string
	hadData bool             // the last link failed after the source had begun to send
	at      engine.Following // when that was
}

// failuresShown is after how many failures the reason is kept. A single one is normal when a leader changes.
const failuresShown = 2

func (f *linkFailures) note(text string, hadData bool, at engine.Following) {
	*f = linkFailures{f.count + 1, text, hadData, at}
}

// noteFault is note for a fault, after which a move begins its copy again.
func (f *linkFailures) noteFault(at engine.Following) {
	*f = linkFailures{failuresShown, at.Fault, true, at}
}

// describe adds the reason to what is said about a link, unless the shard has got past the failure.
func (f *linkFailures) describe(l resp.SourceLink, now engine.Following) resp.SourceLink {
	isOther := now.Move != f.at.Move || now.Host != f.at.Host || now.Port != f.at.Port
	hasData := l.Status == "sync" || l.Status == "connected"
	advances := l.Status == "connected" && (now.Offset != f.at.Offset || now.Began != f.at.Began)
	if isOther || hasData && !f.hadData || advances {
		*f = linkFailures{}
	}
	if f.count >= failuresShown {
		l.LastError = f.text
	}
	if now.Move != 0 {
		l.Moves, l.DB = true, now.Into
	}
	return l
}

// tell tells all nodes of the link.
func (f *replicator) tell(l resp.SourceLink) {
	f.server.SetSource(f.failures.describe(l, f.machine.engine.Followed()))
}
