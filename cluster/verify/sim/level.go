package sim

import "github.com/laurocaetano/foxtail/engine"

// LogLevel implements cluster.Leveled.
func (m *machine) LogLevel() int { return m.state().Level() }

// LevelEntry implements cluster.Leveled. It returns the entry that raises the feature level. No client proposed that
// entry, so its proposal ID is 0.
func (m *machine) LevelEntry(level int) []byte {
	return append(make([]byte, proposalIDBytes), engine.LevelBatch(level)...)
}
