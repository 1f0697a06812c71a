package core

// DropData releases the keys of an engine and all that is derived from them, before a snapshot replaces the engine. The
// users, the settings and the statistics stay readable. The engine may be in the middle of an entry that was abandoned.
// It must not apply entries or run reads afterwards.
func (b *Bounds) DropData() {
	m := &b.memory
	for i := range m.data.dbs {
		d := &m.data.dbs[i]
		d.indexes = (keyspaceIndexes{})
		if d.space != nil {
			d.space.Drop()
		}
	}
	m.indexes.used = false
}
