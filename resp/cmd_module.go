package resp

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine"
)

// Documents and search are part of the engine. In Redis they are modules, and libraries look for their names before
// they send a command. The version is that of Redis 8.0: libraries send newer commands to higher ones.
const (
	modulesVersion = 80000
	modulesLevel   = 4 // of the engine, from which on it has their commands
)

// modules returns the names of the modules whose commands can be used.
func (e *env) modules() []string {
	if e.replica.Status().Level < modulesLevel {
		return nil
	}
	return []string{"ReJSON", "search"}
}

var _ = sessionCommand("module|list", 2, engine.Admin|engine.NoScript, func(c *Conn, _ [][]byte, r engine.Reply) {
	replyModules(r, c.srv.modules())
})

func replyModules(r engine.Reply, names []string) {
	r.Array(len(names))
	for _, name := range names {
		r.Map(4)
		r.BulkString("name")
		r.BulkString(name)
		r.BulkString("ver")
		r.Int(modulesVersion)
		r.BulkString("path")
		r.BulkString("")
		r.BulkString("args")
		r.Array(0)
	}
}

func infoModules(s *infoSource) (fields []infoField) {
	for _, name := range s.modules() {
		text := fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]", name, modulesVersion)
		fields = append(fields, infoField{"module", text})
	}
	return fields
}
