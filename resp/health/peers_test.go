package health

import "testing"

func TestFindingsOnLinksBetweenRunningNodes(t *testing.T) {
	const lacksThird = up + "unreached=fox3.example.org:6379"
	const replaced = down + "voter=0 former=replaced address=fox3.example.org:6379"
	const lagging = up + "raft_group_1=term=2,leader=1,commit=9,voters=1:9:0+2:9:0+3:1:20"
	for name, test := range map[string]struct {
		lines []string
		want  Kind
	}{
		"the asked node is one end": {[]string{up, lacksThird, "state=silent"}, "cut-off"},
		"two broken links":          {[]string{up, lacksThird, up, lacksThird, up}, "cut-off"},
		"a replaced member":         {[]string{up, up, lacksThird, replaced}, "leaving"},
		"a slow copy":               {[]string{up, up, up, "state=silent voter=0 joins=1 unavailable=loading"}, "joining"},
		"a slow link":               {[]string{lagging, up, "state=silent unavailable=no-leader"}, "behind"},
	} {
		if r, _ := judgeLines(t, test.lines...); len(r.Troubles) != 1 || r.Troubles[0].Kind != test.want {
			t.Errorf("%s: got %+v, want only %s", name, r.Troubles, test.want)
		}
	}
}
