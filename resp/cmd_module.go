package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/infotext"
)

// These lists are the modules that the server reports. JSON, search, vector sets and Bloom filters are built into the
// engine, but client libraries look for the Redis module names before they use these features. Libraries also choose
// commands by module version, so the reported versions depend on the feature level.
var (
	modulesOfRedis80 = []module{{"ReJSON", 80000}, {"search", 80000}, {"vectorset", 1}}
	modulesOfRedis84 = []module{{"ReJSON", 80400}, {"search", 80400}, {"vectorset", 1}, {"bf", 80400}}
)

type module struct {
	name    string
	version int64
}

// modules returns the modules whose commands can be used.
func (e *env) modules() []module {
	switch level := e.featureLevel(); {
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

func infoModules(s *infoSource) []infoField {
	fields := s.list(nil)
	for _, m := range s.modules() {
		fields = append(fields, infoField{"module", infotext.Module(m.name, m.version)})
	}
	return fields
}
