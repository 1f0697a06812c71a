package node

// Version 0.1 has these names, and programs that use them keep compiling.

// Leave begins a graceful shutdown.
//
// Deprecated: Use [Core.BeginShutdown].
func (c *Core) Leave() { c.BeginShutdown() }

// Left reports whether the process may end.
//
// Deprecated: Use [Core.ShutdownDone].
func (c *Core) Left() bool { return c.ShutdownDone() }

// Ready ends the loading state, so that clients are served.
//
// Deprecated: Use [Core.Opened], after which the Core ends the loading state itself.
func (c *Core) Ready() { c.server.SetLoading(false) }
