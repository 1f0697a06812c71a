package importer

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Redis logs XTRIM s MAXLEN ~ 1 LIMIT 5 with "=" and LIMIT, a combination that it refuses from clients. The import must
// accept that form.
func TestLoadAcceptsRewrittenXtrim(t *testing.T) {
	path := filepath.Join(t.TempDir(), "appendonly.aof")
	log := client.AppendCommand(nil, "XADD", "s", "1-0", "f", "v")
	log = client.AppendCommand(log, "XTRIM", "s", "MAXLEN", "=", "0", "LIMIT", "5")
	if err := os.WriteFile(path, log, 0o600); err != nil {
		t.Fatal(err)
	}
	state, err := Load(path, false, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	if keys := state.Stats().DBs; len(keys) != 1 || keys[0].Keys != 1 {
		t.Errorf("the state has %+v", keys)
	}
}
