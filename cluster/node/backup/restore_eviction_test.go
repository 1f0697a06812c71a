package backup

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestRestorePlanNamesTheRulesThatNoLongerEvict(t *testing.T) {
	s, to := newTwoShards(t), dirStore{t.TempDir()}
	s.step(0, func(b *engine.BatchWriter, _ uint64) {
		b.SetSettings(map[string]string{"maxmemory": "100", "db1-maxmemory": "5000 allkeys-lru",
			"db2-maxmemory": "0 noeviction"})
		setIn(b, 0, "key")
	})
	s.move(1, "SET session "+strings.Repeat("x", 100))
	s.backUp(to)

	var plan strings.Builder
	e, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", 0, false, &plan)
	if err != nil {
		t.Fatal(err)
	}
	if settings, _ := e.Settings(); settings["db1-maxmemory"] != "5000 noeviction" {
		t.Errorf("the rule is %q", settings["db1-maxmemory"])
	}
	if text := plan.String(); !strings.Contains(text, "CONFIG SET db1-maxmemory '5000 allkeys-lru',") {
		t.Errorf("the plan does not name exactly the changed rule:\n%s", text)
	}
}
