package resp

import (
	"errors"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestRefusedConfigSetLeavesNoCachedValue(t *testing.T) {
	h := newHarness(t)
	h.cfg.OnChange(config.Hz, func(string) error { return errors.New("refused") })
	if got := h.dial().do("CONFIG", "SET", "hz", "1", "protected-mode", "no"); !strings.Contains(got,
		"'hz') - refused") {
		t.Fatalf("CONFIG SET replied %q", got)
	}
	if !h.srv.lim.protected {
		t.Error("the refused command has disabled protected mode")
	}
}
