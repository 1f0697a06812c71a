package nodestatus

import (
	"reflect"
	"testing"
)

func FuzzUsageSurvivesItsText(f *testing.F) {
	f.Add("keys=1,bytes=2,maxmemory=3,policy=noeviction,full=1,hits=4,misses=5,evicted=6,rule=1,unevictable=7")
	f.Add("connections=1,commands=2,bytes_in=3,bytes_out=4,password=5:6,password=0:0,later=9")
	f.Fuzz(func(t *testing.T, text string) {
		if d := ParseDatabaseUsage(text); ParseDatabaseUsage(d.String()) != d {
			t.Errorf("%q changes: %v", text, d)
		}
		if u := ParseUserUsage(text); !reflect.DeepEqual(ParseUserUsage(u.String()), u) {
			t.Errorf("%q changes: %v", text, u)
		}
	})
}

// Nodes and tools of different versions exchange these texts.
func TestUsageTextsAreStable(t *testing.T) {
	const (
		database = "keys=1,bytes=2,maxmemory=3,policy=noeviction,full=1,hits=4,misses=5,evicted=6,rule=1,unevictable=7"
		user     = "connections=1,commands=2,bytes_in=3,bytes_out=4,password=5:6:7,password=0:0:0"
	)
	d := DatabaseUsage{1, 2, 3, "noeviction", true, 4, 5, 6, true, 7}
	if d.String() != database || ParseDatabaseUsage(database+",later=9") != d {
		t.Errorf("got %s and %+v", d, ParseDatabaseUsage(database))
	}
	u := UserUsage{1, 2, 3, 4, []PasswordUsage{{5, 6, 7}, {}}}
	if u.String() != user || !reflect.DeepEqual(ParseUserUsage(user+",later=9"), u) {
		t.Errorf("got %s and %+v", u, ParseUserUsage(user))
	}
}
