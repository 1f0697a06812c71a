package resp

import (
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Redis and Valkey know JSON only with a module, and a replica does not say whether it has that. One without it ends
// its process at a document in a copy, and passes over those in the feed. So only the directive repl-json lets
// documents go to them. Without it, a copy is refused before its first byte, and the connection is closed before the
// first document of the feed: the replica asks again, and is told why.

// takesDocuments reports whether the connection may get documents. Nodes of Foxtail say that they know them, and who
// wants nothing but the file only stores it.
func (c *Conn) takesDocuments() bool {
	f := c.feeding
	return f.json || f.only != nil || f.rdbOnly || c.srv.cfg.Bool("repl-json")
}

// isBeforeDocument reports whether the feed goes on with a document that the connection may not get.
func (c *Conn) isBeforeDocument() bool {
	return c.srv.engine().FeedLog().HasDocumentAfter(c.feeding.offset) && !c.takesDocuments()
}

// documentIn returns why a replica that knows no JSON can't have a copy; "": it can.
func documentIn(state *engine.Snapshot) string {
	key, db, found := state.Document()
	if !found {
		return ""
	}
	return fmt.Sprintf("key %.64q in database %d is a JSON document, and this replica may not know JSON. "+
		"If it has the module, as Redis 8 mostly does, CONFIG SET repl-json yes at its master", key, db)
}

// refusalPause is how long a node logs no further refusal: a replica asks twice a second.
const refusalPause = time.Minute

func (l *feeds) logRefusal(c *Conn, why string) {
	if l.now.Mono >= l.refusalAt {
		l.refusalAt = l.now.Mono + refusalPause
		l.log.Warn("a replica gets no copy: "+why, "client", c.describe())
	}
}
