package core

import (
	"strings"
	"testing"
)

func TestOneLargeScriptDoesNotEmptyTheCache(t *testing.T) {
	large := strings.Repeat("a=b+1 ", 100_000)
	if size := estimateProgramBytes(large); size <= programBytesMax {
		t.Fatalf("the large script takes only %d bytes", size)
	}

	var s scripting
	compilations := 0
	for _, source := range []string{"return 1", large, "return 2", large, "return 1", "return 2"} {
		s.compile(programKey{source: source}, func() *compiledScript {
			compilations++
			return new(compiledScript)
		})
	}
	if compilations != 3 {
		t.Errorf("three scripts were compiled %d times", compilations)
	}
}
