package jsondoc

import (
	"strings"
	"testing"
)

func TestVisitsMultiplyByUnionsAndRepeatedDescents(t *testing.T) {
	for text, want := range map[string]int{
		"$": 1, "a.b[0]": 1, "$.*[1:5].*": 1, "$..a": 1, "$[?(@.a == $.b[0])]": 1,
		"$['a','b'][0,1,2]": 6, "$..a..b": 128, "($..a..b)": 128, "a..b..[0,1]": 256, "$..*..*..x": 128 * 128,
		"$..[?(@.a || @.b && !(1 < count(@..c)))]": 128,
		"$[?(@[?(@[0,0])] == 1)]":                  2,
		"$[?(@ == $.*)]":                           visitsUnbounded,
		"$" + strings.Repeat("[0,0]", 70):          visitsUnbounded,
	} {
		p, err := ParsePath([]byte(text))
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if got := p.Visits(); got != want {
			t.Errorf("%s has %d visits, want %d", text, got, want)
		}
	}
}
