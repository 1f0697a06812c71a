package nodestatus

import (
	"reflect"
	"testing"
)

func FuzzUsageSurvivesItsText(f *testing.F) {
	f.Add("connections=1,commands=2,bytes_in=3,bytes_out=4,password=5:6,password=0:0,later=9")
	f.Fuzz(func(t *testing.T, text string) {
		if u := ParseUserUsage(text); !reflect.DeepEqual(ParseUserUsage(u.String()), u) {
			t.Errorf("%q changes: %v", text, u)
		}
	})
}

// Nodes and tools of different versions exchange these texts.
func TestUsageTextsAreStable(t *testing.T) {
	const user = "connections=1,commands=2,bytes_in=3,bytes_out=4,password=5:6:7,password=0:0:0"
	u := UserUsage{1, 2, 3, 4, []PasswordUsage{{5, 6, 7}, {}}}
	if u.String() != user || !reflect.DeepEqual(ParseUserUsage(user+",later=9"), u) {
		t.Errorf("got %s and %+v", u, ParseUserUsage(user))
	}
}
