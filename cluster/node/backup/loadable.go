package backup

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
)

// A replay of the log can build a state whose snapshot does not load, if the engine has accepted a value that its
// decoder refuses. A restore of a cluster and a check therefore decode a snapshot of their result. A restore of single
// keys does not, because it is the way to save the other keys of such a backup.

// errUnloadable is the error for a state from which no node can start.
var errUnloadable = errors.New("no node could load this state")

// verifySnapshot decodes a snapshot. Tests replace the function, because no known state fails to load.
var verifySnapshot = engine.Verify

// requireLoadable returns errUnloadable, with the key or user at fault, if a node cannot load a snapshot of the state.
func (s *state) requireLoadable(ctx context.Context) error {
	defer progress.Step(ctx, "verifying the state", 0)()
	snapshot := s.engine.Snapshot()
	defer snapshot.Release()

	in, out := io.Pipe()
	stop := context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	defer stop()

	decoded := make(chan error)
	go func() {
		err := verifySnapshot(engine.DefaultOptions(), progress.Reader(ctx, in))
		in.Close() // After an error, the writer would otherwise block.
		decoded <- err
	}()
	_, err := snapshot.WriteTo(out)
	out.CloseWithError(err)

	if err = <-decoded; errors.Is(err, engine.ErrSnapshot) {
		return fmt.Errorf("%w: %w. Restore an earlier point in time with --at, or the other keys with --keys",
			errUnloadable, err)
	}
	return err
}
