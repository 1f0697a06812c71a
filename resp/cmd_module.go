package resp

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine"
)

// Documents, search, vector sets and Bloom filters are part of the engine. In Redis they are modules, and libraries
// look for their names before they send a command. Libraries send newer commands to higher versions, so the versions
// follow the level.
var (
	modulesOfRedis80 = []module{{"ReJSON", 80000}, {"search", 80000}, {"vectorset", 1}}
	modulesOfRedis84 = []module{{"ReJSON", 80400}, {"search", 80400}, {"vectorset", 1}, {"bf", 80400}}
)

// modulesLevel is that of the engine from which on it has their commands.
const modulesLevel = 4

type module struct {
	name    string
	version int64
}

// modules returns the modules whose commands can be used.
func (e *env) modules() []module {
	switch level := e.replica.Status().Level; {
	case level < modulesLevel:
		return nil
	case level == modulesLevel:
		return modulesOfRedis80
	}
	return modulesOfRedis84
}

var _ = sessionCommand("module|list", 2, engine.Admin|engine.NoScript, func(c *Conn, _ [][]byte, r engine.Reply) {
	replyModules(r, c.srv.modules())
})

func replyModules(r engine.Reply, modules []module) {
	r.Array(len(modules))
	for _, m := range modules {
		r.Map(4)
		r.BulkString("name")
		r.BulkString(m.name)
		r.BulkString("ver")
		r.Int(m.version)
		r.BulkString("path")
		r.BulkString("")
		r.BulkString("args")
		r.Array(0)
	}
}

func infoModules(s *infoSource) (fields []infoField) {
	for _, m := range s.modules() {
		text := fmt.Sprintf("name=%s,ver=%d,api=1,filters=0,usedby=[],using=[],options=[]", m.name, m.version)
		fields = append(fields, infoField{"module", text})
	}
	return fields
}
