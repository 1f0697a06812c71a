package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// refuseKey makes every snapshot that contains the given key unloadable, until the test ends.
func refuseKey(t *testing.T, key string) {
	t.Cleanup(func() { verifySnapshot = engine.Verify })
	verifySnapshot = func(_ engine.Options, r io.Reader) error {
		data, err := io.ReadAll(r)
		if bytes.Contains(data, []byte(key)) {
			return fmt.Errorf("%w: key %q", engine.ErrSnapshot, key)
		}
		return err
	}
}

func TestUnloadableStateFailsRestoreAndCheck(t *testing.T) {
	refuseKey(t, "poison")
	d, to := newTestNode(t, 1, nil), dirStore{t.TempDir()}
	before, _ := d.write("SET", "a", "1")
	d.write("SET", "poison", "1")
	copyAll(t, &copier{node: d, to: to})

	expectVerdict(t, to, CheckOptions{}, damaged, `key "poison"`)
	dir := filepath.Join(t.TempDir(), "data")
	if _, err := restoreTo(t, to, selection{}, dir); !errors.Is(err, errUnloadable) {
		t.Errorf("the restore into a directory returns %v", err)
	}
	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the failed restore leaves its directory: %v", err)
	}
	if _, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", 0, true, io.Discard); !errors.Is(err, errUnloadable) {
		t.Errorf("the restore into a waiting node returns %v", err)
	}

	// Both ways out still work. A restore of single keys only builds the state.
	expectKeys(t, to, selection{at: pointInTime{index: before}}, "a")
	if keys, err := keysFrom(t, to.dir, selection{}); keys != "a poison" || err != nil {
		t.Errorf("the state for --keys has %q, %v", keys, err)
	}
}

func TestCheckVerifiesTheStateOfEachShard(t *testing.T) {
	refuseKey(t, "poison")
	for shard := range 2 {
		s, to := newTwoShards(t), dirStore{t.TempDir()}
		s.step(0, func(b *engine.BatchWriter, _ uint64) { setIn(b, 0, "a") })
		s.step(shard, func(b *engine.BatchWriter, _ uint64) { b.SetUser("poison", nil, []string{"on"}) })
		for _, d := range s.shards {
			copyAll(t, &copier{node: d, to: to})
		}
		expectVerdict(t, to, CheckOptions{}, damaged, fmt.Sprintf("shard %d: %v", shard+1, errUnloadable))
	}
}

// The decoder fails at the header here, while the writer has much more to write.
func TestVerificationEndsAtTheFirstErrorOrWithItsContext(t *testing.T) {
	data := &state{engine: engine.New(engine.Options{Databases: 4})}
	d := newTestNode(t, 1, func(cfg *cluster.Config) {
		cfg.NewStateMachine = func(uint32) cluster.StateMachine { return data }
	})
	d.write("SET", "a", strings.Repeat("v", 300_000))
	if err := data.requireLoadable(t.Context()); !errors.Is(err, errUnloadable) {
		t.Errorf("a state with 4 databases gives %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(func() { verifySnapshot = engine.Verify })
	verifySnapshot = func(opt engine.Options, r io.Reader) error {
		cancel()
		for { // An empty read leaves the writer blocked.
			if _, err := r.Read(nil); err != nil {
				return err
			}
		}
	}
	if err := data.requireLoadable(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled verification gives %v", err)
	}
}
