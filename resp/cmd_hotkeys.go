package resp

import (
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/hotkeys"
)

// newHotKeys returns the tracker of HOTKEYS, which gets its calls from meter.logCall.
func newHotKeys(m *meter) *hotkeys.Tracker {
	return hotkeys.New(hotkeys.Env{Rand: m.rand, Now: m.turnTime, OnToggle: m.configure})
}

const hotKeysFlags = engine.Admin | engine.NoScript

var _ = sessionCommand("hotkeys|help", 2, anytime, cmdHelp)
var _ = sessionCommand("hotkeys|start", -2, hotKeysFlags, cmdHotkeysStart)

func cmdHotkeysStart(c *Conn, args [][]byte, r engine.Reply) {
	c.srv.meter.hotKeys.Start(args[2:], c.mode == Cluster, r)
}

var _ = sessionCommand("hotkeys|stop", 2, hotKeysFlags, cmdHotkeysStop)

func cmdHotkeysStop(c *Conn, _ [][]byte, r engine.Reply) { c.srv.meter.hotKeys.Stop(r) }

var _ = sessionCommand("hotkeys|reset", 2, hotKeysFlags, cmdHotkeysReset)

func cmdHotkeysReset(c *Conn, _ [][]byte, r engine.Reply) { c.srv.meter.hotKeys.Reset(r) }

var _ = sessionCommand("hotkeys|get", 2, hotKeysFlags, cmdHotkeysGet)

func cmdHotkeysGet(c *Conn, _ [][]byte, r engine.Reply) { c.srv.meter.hotKeys.Get(r) }
