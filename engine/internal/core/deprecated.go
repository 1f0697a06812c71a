package core

// Released versions have these methods through the aliases of package engine, and programs that use them keep
// compiling.

// Common encodes the users, settings, functions and scripts for the other shards.
//
// Deprecated: Use [Engine.Shared].
func (e *Engine) Common() Shared { return e.Shared() }

// CommonVersion returns this shard's version of the state that all shards share.
//
// Deprecated: Use [Engine.SharedVersion].
func (e *Engine) CommonVersion(home bool) uint64 { return e.SharedVersion(home) }

// TakeCommon adds an operation that installs the users, settings, functions and scripts in c.
//
// Deprecated: Use [BatchWriter.TakeShared].
func (b *BatchWriter) TakeCommon(c Shared) { b.TakeShared(c) }
