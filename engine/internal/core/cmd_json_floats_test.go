package core

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// A document with FPHA behaves as one with the rounded numbers, in all commands and indexes and after a restart.
func TestFloatArraysBehaveLikeRoundedPlainArrays(t *testing.T) {
	r := testRand(t)
	for _, as := range []string{"FP16", "BF16", "FP32", "FP64"} {
		for _, count := range []int{3, 1500} {
			packed, plain := newSearchNode(t), newSearchNode(t)
			var numbers []string
			for range count {
				numbers = append(numbers, fmt.Sprint(r.NormFloat64()))
			}
			for _, n := range []*node{packed, plain} {
				n.want(fmt.Sprint("FT.CREATE i ON JSON SCHEMA $.v AS n NUMERIC $.v AS v VECTOR FLAT 6 ",
					"TYPE FLOAT32 DIM ", count, " DISTANCE_METRIC L2"), "+OK")
			}
			for range 4 {
				packed.want(`JSON.SET k $ {"a":1,"v":[`+strings.Join(numbers, ",")+"]} FPHA "+as, "+OK")
				plain.want("JSON.SET k $ "+strings.Fields(packed.do(args("JSON.GET k")))[1], "+OK")
				compareFloatArrays(t, r, packed, plain, count)
			}
		}
	}
}

func compareFloatArrays(t *testing.T, r *rand.Rand, packed, plain *node, count int) {
	commands := strings.Split(`JSON.ARRAPPEND k $.v 0.5;JSON.ARRINSERT k $.v 1 0.25 2.0;JSON.ARRAPPEND k $.v "x";`+
		`JSON.ARRPOP k $.v 1;JSON.ARRTRIM k $.v 1 -2;JSON.DEL k $.v[0,2];JSON.DEL k $.v[*];JSON.SET k $.v[1] 1.5;`+
		`JSON.SET k $.v[-1] 0.123456789012;JSON.NUMMULTBY k $.v[0:3] 2;JSON.CLEAR k $.v[0];JSON.MERGE k $.v[0] 3.0;`+
		`JSON.ARRINDEX k $.v 0.5 1;JSON.ARRLEN k $..*;JSON.RESP k;JSON.TYPE k $.v[0];JSON.GET k $.v[?(@>1)];`+
		`JSON.GET k INDENT . $.v[-2:];JSON.DEBUG FIELDS k;JSON.SET k $.a 2;JSON.GET k $.v[9999];DUMP k`, ";")
	knn := "FT.SEARCH i (@n:[-9\x009])=>[KNN\x001\x00@v\x00$b] DIALECT 2 PARAMS 2 b " + strings.Repeat("AAA?", count)
	for range 5 {
		for _, line := range []string{knn, commands[r.IntN(len(commands))], "JSON.GET k"} {
			line = strings.ReplaceAll(line, "\x00", ",") // separates, as a blank does
			if got, want := packed.do(args(line)), plain.do(args(line)); got != want {
				t.Fatalf("%.40s: got %.200q, want %.200q", line, got, want)
			}
		}
	}
	size := packed.do(args("MEMORY USAGE k"))
	mustBeIndexed(t, packed.e)
	packed.restore()
	if packed.do(args("MEMORY USAGE k")) != size {
		t.Error("a restart changes the size")
	}
}

func TestFloatArraysBeginAtLevel5(t *testing.T) {
	n, text := newNode(t), "["+strings.Repeat("0.123456789,", 99)+"70000]"
	if got := n.atLevel(4, "JSON.SET", "k", "$", text, "FPHA", "FP16"); got != "+OK\r\n" {
		t.Errorf("level 4: got %q", got)
	}
	n.want("JSON.GET k $[0]", "$13 [0.123456789]")
	n.want("JSON.SET k $ "+text+" FPHA FP16", "-value out of range for F16 at line 1 column 1195")
	n.want("JSON.SET k $ "+text+" FPHA BF16", "+OK")
	_, payload, _ := strings.Cut(strings.TrimSuffix(n.do(args("DUMP k")), "\r\n"), "\r\n")
	n.doWords("RESTORE", "copy", "0", payload)
	n.want("JSON.DEBUG MEMORY k", ":205")
	n.want("JSON.DEBUG MEMORY copy", ":205")
}
