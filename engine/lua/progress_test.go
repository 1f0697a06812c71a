package lua

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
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

// From level 14 on, a plain find pays only for the text before its match, so that splitting a text takes linear work.
func TestPlainFindIsChargedUpToItsMatch(t *testing.T) {
	const split = "local s, at = ('abcdefghi,'):rep(2000), 0 for i = 1, 2000 do at = s:find(',', at + 1, true) end"
	const miss = "local s = ('a'):rep(100000) for i = 1, 20 do s:find(',', 1, true) end"
	for _, tt := range []struct {
		src     string
		level   int
		exceeds bool
	}{
		{split, feature.FindPricedToMatch - 1, true},
		{split, feature.FindPricedToMatch, false},
		{miss, feature.FindPricedToMatch, true},
	} {
		p, err := Compile("user_script", tt.src)
		if err != nil {
			t.Fatal(err)
		}
		var out textReply
		NewAt(tt.level).Run(p, Run{Name: "sha"}, plainHost{steps: 100_000}, &out)
		if strings.Contains(out.String(), string(abortSteps)) != tt.exceeds {
			t.Errorf("%s at level %d: %.80q", tt.src, tt.level, out.String())
		}
	}
}

func TestPlainFindMatchesAcrossPieces(t *testing.T) {
	const piece = bytesPerProgress
	vm := New()
	for _, length := range []int{1, 3, piece + 5} {
		for _, at := range []int{0, piece - 2, piece - 1, piece, 2*piece + 7} {
			src := fmt.Sprintf("local p = ('b'):rep(%d) return (('a'):rep(%d) .. p):find(p, 1, true)", length, at)
			if got, want := eval(vm, src), eval(vm, fmt.Sprint("return ", at+1)); got != want {
				t.Errorf("%s: got %s, want %s", src, got, want)
			}
		}
	}
}
