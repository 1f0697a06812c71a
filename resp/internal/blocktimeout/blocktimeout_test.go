package blocktimeout

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

func TestBlockingTimeoutIsParsedFromCommand(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for line, want := range map[string]time.Duration{
		"BLPOP a b 1.5": 1500 * ms, "BRPOP a 0": Forever, "BRPOPLPUSH a b 2": 2 * s, "BLMOVE a b LEFT LEFT 2": 2 * s,
		"BLMOVEM a b LEFT LEFT 2 COUNT 3 BULK": 2 * s, "BLMPOP 2 1 a LEFT": 2 * s, "BZMPOP 2 1 a MIN": 2 * s,
		"BZPOPMIN a 2": 2 * s, "BZPOPMAX a 1e30": Forever, "BZMOVE a b MIN 2": 2 * s, "BLPOP a 0.00001": ms,
		"WAIT 1 20": 20 * ms, "WAIT 1 0": Forever, "WAITAOF 1 1 20": 20 * ms,
		"XREAD COUNT 1 block 20 STREAMS a $": 20 * ms, "XREAD STREAMS block 20": 0, "XREAD BLOCK": 0,
		"XREADGROUP GROUP block 7 STREAMS a >": 0, "XREADGROUP GROUP streams c BLOCK 0 STREAMS a >": Forever,
		"LOCK a 1000 BLOCK 20": 20 * ms, "LOCK block 1000": 0,
		"BLPOP": 0, "BLPOP a -1": 0, "BLPOP a x": 0, "BLPOP a nan": 0, "BLMOVE a": 0, "GET 5": 0,
	} {
		words := strings.Fields(line)
		if got := Parse(words[0], words).Length; got != want {
			t.Errorf("%s waits for %v, want %v", line, got, want)
		}
	}
}

func TestEachBlockingCommandIsKnown(t *testing.T) {
	for _, c := range engine.Commands() {
		if _, waits := waitingCommands[strings.ToUpper(c.Name)]; c.Flags&engine.Blocking != 0 && !waits {
			t.Errorf("the position of the timeout of %s is unknown", c.Name)
		}
	}
}
