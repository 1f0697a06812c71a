package cluster

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// The record of a node's start grows with the configured users, but the metadata of the log is limited. The identity
// therefore has only the part before the first empty line, and the note startFile has the rest.
const (
	startFile      = "last-start"
	startMagic     = "foxtail started "
	startSeparator = "\n\n"
	startFileMax   = 1 << 32
)

// SaveStart stores a text that describes the settings with which the node was started, for LastStart. The part before
// the first empty line must be small. After a crash, the rest can be that of an earlier call, or can be missing.
func (n *Node) SaveStart(settings string) {
	head, rest, _ := strings.Cut(settings, startSeparator)
	n.Started = head
	n.HasStartFile = rest != ""
	n.store.saveStartLater(rest)
}

// saveStartLater saves the identity, and rest as the content of startFile.
func (st *store) saveStartLater(rest string) {
	st.start.set(rest)
	st.saveIdentityLater()
}

// LastStart returns the text last passed to SaveStart, also in an earlier run of the node.
func (n *Node) LastStart() string {
	if rest := n.store.start.text; n.HasStartFile && rest != "" {
		return n.Started + startSeparator + rest
	}
	return n.Started
}

// startRest is the content of startFile.
type startRest struct {
	text    string
	isSaved *atomic.Bool // whether the file has the text; nil if there is nothing to save
}

func (r *startRest) set(text string) {
	if text != r.text || r.isSaved == nil {
		*r = startRest{text: text, isSaved: new(atomic.Bool)}
	}
}

// load reads the file if the identity refers to it. A node can serve without the file, so a failure is only logged.
func (r *startRest) load(cfg *Config, id *identity) {
	if !id.HasStartFile {
		return
	}
	name := filepath.Join(cfg.Dir, startFile)
	if err := readNoteUpTo(startFileMax, cfg.FS, name, startMagic, &r.text); err != nil {
		cfg.Log.Warn("cannot read the record of the last start, so edited user lines may apply exactly or not at "+
			"all: compare them with ACL LIST", "file", name, "error", err)
	}
}

// saver returns a function that writes the current text to the file, unless the file has that text. The function may
// run on any goroutine.
func (r *startRest) saver(cfg *Config) func() error {
	rest := *r
	return func() error {
		if cfg.InMemory || rest.text == "" || rest.isSaved == nil || rest.isSaved.Load() {
			return nil
		}
		if err := writeNote(cfg.FS, filepath.Join(cfg.Dir, startFile), startMagic, rest.text); err != nil {
			return fmt.Errorf("cluster: record of the start: %w", err)
		}
		rest.isSaved.Store(true)
		return nil
	}
}
