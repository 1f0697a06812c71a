package lua

import (
	"strings"
	"testing"
)

// pausingHost is a Host that counts how often a script yields.
type pausingHost struct {
	plainHost
	pauses *int
}

func (h pausingHost) Pause() string {
	*h.pauses++
	return ""
}

// These operations cost more than older levels charge for them. From level 5 on, the extra work counts against the
// script's budget. At older levels, it only makes the script yield.
func TestSurchargesCountAgainstBudgetFromLevel5(t *testing.T) {
	const long = "local s = ('a'):rep(20000) "
	for _, src := range []string{
		long + "local t, u = {[s] = 1}, s:sub(2) .. 'a' for i = 1, 3000 do local _ = t[u] end",
		long + "local p = '[' .. s .. ']' for i = 1, 200 do (''):match(p) end",
		long + "for i = 1, 200 do (''):find(s) end",
		long + "s = '\"' .. s for i = 1, 200 do pcall(cjson.decode, s) end",
		"local t, all = {}, {} for i = 1, 400 do t[i], all[i] = i, t end return all",
	} {
		p, err := Compile("user_script", src)
		if err != nil {
			t.Fatal(err)
		}
		for level, exceeds := range map[int]bool{4: false, 5: true} {
			var out textReply
			host := pausingHost{plainHost{steps: 100_000}, new(int)}
			NewAt(level).Run(p, Run{Name: "sha"}, host, &out)
			if strings.Contains(out.String(), string(abortSteps)) != exceeds || *host.pauses < 3 {
				t.Errorf("%s at level %d: %.80q after %d pauses", src, level, out.String(), *host.pauses)
			}
		}
	}
}
