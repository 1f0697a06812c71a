package config

import (
	"strings"
	"testing"
)

func TestInvalidRuleOfADatabaseChangesNothing(t *testing.T) {
	c := New()
	if err := c.Set([]Pair{{"db2-maxmemory", " 1MB  AllKeys-LRU"}}); err != nil {
		t.Fatal(err)
	}
	for _, value := range []string{"1mb", "allkeys-lru", "1mb lru", "-1 noeviction", "1.5gb noeviction",
		"noeviction 1mb", "1mb noeviction 3", "9999999999gb noeviction"} {
		if err := c.Set([]Pair{{"db3-maxmemory", "0 noeviction"}, {"db2-maxmemory", value}}); err == nil {
			t.Errorf("%q is accepted", value)
		}
	}
	if second, third := c.Str(DBMaxmemory(2)), c.Str(DBMaxmemory(3)); second != "1048576 allkeys-lru" || third != "" {
		t.Errorf("the rules are %q and %q", second, third)
	}

	if err := c.Set([]Pair{{"db2-maxmemory", ""}}); err != nil || c.DBRule(2).Policy != "" {
		t.Errorf("an empty value leaves the rule %+v: %v", c.DBRule(2), err)
	}
}

func TestRuleOfADatabaseNeedsItsFeatureLevel(t *testing.T) {
	for held, isRefused := range map[string]bool{"0": false, "15": true, "16": false} {
		_, err := Load([]string{"--feature-level-max", held, "--db2-maxmemory", "0", "noeviction"}, nil)
		if (err != nil) != isRefused || isRefused && !strings.Contains(err.Error(), "db2-maxmemory needs feature") {
			t.Errorf("feature-level-max %s: %v", held, err)
		}
	}
}
