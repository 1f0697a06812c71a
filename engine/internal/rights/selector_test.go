package rights

import "testing"

// U+A7CB has a lowercase form only since Unicode 16, so the releases that have stored such a rule kept the letter.
func TestFirstArgumentIsLoweredAsInEveryRelease(t *testing.T) {
	for rule, want := range map[string]string{
		"+GET|\ua7cb": "-@all +get|\ua7cb",
		"+GET|ÄİK":    "-@all +get|äik",
		"+GET|\xff":   "-@all +get|\ufffd",
	} {
		var s Selector
		if problem := Set(&s, rule, Table{}); problem != "" || s.CommandsText() != want {
			t.Errorf("%+q gives %+q and the error %q, want %+q", rule, s.CommandsText(), problem, want)
		}
	}
}
