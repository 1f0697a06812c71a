package resp

import "github.com/laurocaetano/foxtail/engine"

// This file registers the Redis commands that are not supported. Each replies with an error that names an alternative.

const (
	errModule engine.Error = "ERR Loading modules is not supported. Use scripts or functions (EVAL, " +
		"FUNCTION LOAD) to run your own code"
	errMigrate  engine.Error = "ERR MIGRATE is not supported: use DUMP here and RESTORE on the destination"
	errFailover engine.Error = "ERR FAILOVER is not supported: use RAFT TRANSFER [id] to transfer leadership"
)

var _ = sessionCommand("migrate", -6, engine.Write|engine.CatKeyspace|engine.CatDangerous, refusing(errMigrate),
	engine.KeyAt(3, engine.KeyRW|engine.KeyAccess|engine.KeyDelete),
	engine.KeysOfOption("KEYS", -2, engine.KeyRW|engine.KeyAccess|engine.KeyDelete|engine.KeyIncomplete))
var _ = sessionCommand("module|help", 2, anytime, cmdHelp)
var _ = sessionCommand("module|load", -3, engine.Admin|engine.NoScript|engine.NoAsyncLoading, refusing(errModule))
var _ = sessionCommand("module|loadex", -3, engine.Admin|engine.NoScript|engine.NoAsyncLoading, refusing(errModule))
var _ = sessionCommand("module|unload", 3, engine.Admin|engine.NoScript|engine.NoAsyncLoading, refusing(errModule))
var _ = sessionCommand("failover", -1, engine.Admin|engine.NoScript|engine.Stale, refusing(errFailover))

func refusing(e engine.Error) handler {
	return func(_ *Conn, _ [][]byte, r engine.Reply) { r.Err(e) }
}
