package core

import (
	"bytes"
	"strconv"
	"testing"
)

func (n *node) setAtLevel(level int, name, value string) {
	n.batch.SetSettings(map[string]string{name: value})
	n.batch.SetLevel(level)
	n.apply()
}

// Below ConfigureLevel, snapshots cannot store the former values of settings, so the engine must not record them.
func TestLineHistoryBeginsAtItsLevel(t *testing.T) {
	for level, want := range map[int]bool{ConfigureLevel - 1: false, ConfigureLevel: true} {
		n := newNode(t)
		n.setAtLevel(level, "maxmemory", "1")
		n.setAtLevel(level, "maxmemory", "2")
		if got := IsStaleLine(n.e, "maxmemory", "1", 0); got != want {
			t.Errorf("level %d: the former value is stale: %v, want %v", level, got, want)
		}
	}
}

func TestLineHistoryIsBoundedAndSurvivesSnapshot(t *testing.T) {
	n := newNode(t)
	n.batch.SetUser("u", nil, []string{"on", ">p"})
	n.batch.DelUsers([]string{"u"})
	for i := range recentPairsMax + 2 {
		n.batch.SetSettings(map[string]string{"maxmemory": strconv.Itoa(i)})
	}
	n.batch.SetLevel(ConfigureLevel)
	n.apply()
	var data bytes.Buffer
	s := n.e.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&data); err != nil {
		t.Fatal(err)
	}
	e, err := Restore(n.e.opt, &data)
	if err != nil {
		t.Fatal(err)
	}
	end, last := LinePosition(n.e), strconv.Itoa(recentPairsMax)
	for _, test := range []struct {
		name, value string
		since       uint64
		want        bool
	}{
		{"maxmemory", "0", 0, false}, {"maxmemory", "1", 0, true},
		{"maxmemory", last, end - 1, true}, {"maxmemory", last, end, false}, {"maxmemory", last, end + 9, false},
		{"user u", "user u on >p +get", end, true}, {"user u", "user u on >q", end, false},
	} {
		if got := IsStaleLine(e, test.name, test.value, test.since); got != test.want {
			t.Errorf("%s %s since %d is stale: %v, want %v", test.name, test.value, test.since, got, test.want)
		}
	}
}

func TestConfigureIsListedAsCommands(t *testing.T) {
	n := newNode(t)
	n.batch.Configure(n.e, map[string]string{
		"maxmemory": "5", StartupSetting: "{}", "user a": "user a on +get", "user b": "",
	})
	changes, err := Changes(n.batch.Bytes())
	var got []byte
	for _, c := range changes {
		got = append(append(got, bytes.Join(c.Args, []byte(" "))...), ';')
	}
	if want := "ACL SETUSER a reset on +get;ACL DELUSER b;CONFIG SET maxmemory 5;"; err != nil || string(got) != want {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}
