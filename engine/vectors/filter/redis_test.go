package filter

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/redistest"
)

// onPurpose matches expressions that Redis handles wrongly, and for which this package deliberately differs: two
// negations in a row, null before an operator, and escapes.
var onPurpose = regexp.MustCompile(`(!|not) *(!|not)|null[-+*%/!()<>=|&]|\\`)

//ci:redis8
func TestFiltersMatchRedis(t *testing.T) {
	tier.Slow(t)
	conn, err := redistest.Start(t)()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	line := func() string {
		s, err := in.ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		return strings.TrimSuffix(s, "\r\n")
	}
	do := func(args ...string) (slots []uint32, refusal string) {
		request := fmt.Appendf(nil, "*%d\r\n", len(args))
		for _, a := range args {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(a), a)
		}
		if _, err := conn.Write(request); err != nil {
			t.Fatal(err)
		}
		head := line()
		if head[0] == '-' {
			return nil, strings.TrimPrefix(head, "-ERR ")
		}
		for n, _ := strconv.Atoi(head[1:]); head[0] == '*' && n > 0; n-- {
			line()
			slot, _ := strconv.Atoi(line())
			slots = append(slots, uint32(slot))
		}
		slices.Sort(slots)
		return slots, ""
	}
	const key, elements = "foxtail:filter-test", 100
	if _, refusal := do("VCARD", key); refusal != "" {
		t.Skip("redis-server has no vector sets: ", refusal)
	}
	for seed := range tier.Size[uint64](25, 25, 100) {
		r := rand.New(rand.NewPCG(seed, 0))
		var c Columns
		do("DEL", key)
		for i := range elements {
			c.Set(uint32(i), randomJSON(r))
			do("VADD", key, "VALUES", "2", "1", fmt.Sprint(i), fmt.Sprint(i), "SETATTR", c.Get(uint32(i)))
		}
		for range 300 {
			text := damaged(r, randomExpression(r, r.IntN(4)), `()[]"',.-+e!=<&x 1`)
			if onPurpose.MatchString(text) {
				continue
			}
			want, refusal := do("VSIM", key, "ELE", "0", "COUNT", "1000", "TRUTH", "FILTER", text)
			e, err := Parse([]byte(text))
			if err != nil || refusal != "" {
				if fmt.Sprint(err) != refusal {
					t.Fatalf("%s: %v; Redis says %q", text, err, refusal)
				}
				continue
			}
			found := c.Match(e, nil)
			for slot := range uint32(elements) {
				if found.Has(slot) != slices.Contains(want, slot) {
					t.Fatalf("%s on %s: %v, unlike Redis", text, c.Get(slot), found.Has(slot))
				}
			}
		}
	}
}
