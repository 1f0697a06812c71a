package serial

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// ops parses a compact notation for operations: "a:1" appends 1 to the list a, and "a=1,2" reads a and gets 1 and 2.
func ops(text string) (ops []Op) {
	for word := range strings.FieldsSeq(text) {
		if key, element, ok := strings.Cut(word, ":"); ok {
			ops = append(ops, Op{Key: key, Append: element})
			continue
		}
		key, list, _ := strings.Cut(word, "=")
		op := Op{Key: key}
		if list != "" {
			op.List = strings.Split(list, ",")
		}
		ops = append(ops, op)
	}
	return ops
}

func TestCheck(t *testing.T) {
	at := func(begin, end time.Duration, text string) *Transaction {
		return &Transaction{Begin: begin, End: end, Ops: ops(text)}
	}
	with := func(t *Transaction, change func(*Transaction)) *Transaction { change(t); return t }
	unknown := func(t *Transaction) { t.Outcome, t.End = Unknown, Never }
	refused := func(t *Transaction) { t.Outcome = Refused }
	piped := func(t *Transaction) { t.Line = 1 }
	first := func(n int) func(*Transaction) { return func(t *Transaction) { t.Ops[0].Len = n } }
	for _, c := range []struct {
		says string // a part of the expected error; empty if the history is valid
		all  []*Transaction
	}{
		{"", []*Transaction{at(1, 2, "a:1 b:1b"), at(3, 4, "a=1 b=1b"), at(3, 9, "a:2"), at(3, 9, "a=1,2")}},
		{"", []*Transaction{with(at(1, 2, "a:1 b:2"), unknown), at(3, 4, "a= b="), at(5, 6, "a=1 b=2")}},
		{"", []*Transaction{with(at(1, 2, "a:1"), refused), with(at(1, 2, "a:2"), unknown), at(3, 4, "a=")}},
		{"", []*Transaction{at(1, 2, "a=1 b="), at(1, 2, "a:1")}},
		{"", []*Transaction{at(1, 2, "a:1 a=1 a:2 a=1,2")}},
		{"nobody has appended", []*Transaction{at(1, 2, "a:1"), at(3, 4, "a=1,2")}},
		{"nobody has appended", []*Transaction{at(1, 2, "a:1"), at(3, 4, "b=1")}},
		{"a has 1 twice", []*Transaction{at(1, 2, "a:1"), at(3, 4, "a=1,1")}},
		{"has not happened", []*Transaction{with(at(1, 2, "a:1"), refused), at(3, 4, "a=1")}},
		{"what was read once has changed", []*Transaction{at(1, 9, "a:1"), at(1, 9, "a:2"), at(1, 9, "a=1,2"), at(1, 9, "a=2")}},
		{"without 1, which it has appended itself", []*Transaction{at(1, 2, "a:1 a=")}},
		{"with 1, which it appends later", []*Transaction{at(1, 2, "a=1 a:1")}},
		{"a part of a transaction without the rest", []*Transaction{at(1, 9, "a:1 b:2"), at(1, 9, "a=1 b="), at(10, 11, "a=1 b=2")}},
		{"a part of a transaction without the rest", []*Transaction{with(at(1, 2, "a:1 b:2"), unknown), at(10, 11, "a=1 b=")}},
		{"a part of a transaction without the rest", []*Transaction{at(1, 9, "a:1 a:2"), at(1, 9, "a=1"), at(1, 9, "a=1,2")}},
		{"lacks what was appended before it began", []*Transaction{at(1, 2, "a:1"), at(3, 4, "a=")}},
		{"lacks what was appended before it began", []*Transaction{with(at(1, 2, "a:1"), first(1)), at(3, 4, "a="), at(5, 6, "a=1")}},
		{"over the same connection", []*Transaction{with(at(1, 9, "a:1"), piped), with(at(1, 9, "a="), piped), at(1, 9, "a=1")}},
		{"has what was appended after it", []*Transaction{at(1, 2, "a=1"), at(3, 4, "a:1")}},
		{"an append stands before one that was over", []*Transaction{at(1, 2, "a:1"), at(3, 4, "a:2"), at(1, 9, "a=2,1")}},
		{"an update is lost", []*Transaction{at(1, 9, "a= a:1"), at(1, 9, "a:2"), at(1, 9, "a=2,1")}},
		{"an append was lost", []*Transaction{with(at(1, 9, "a:1"), first(1)), with(at(1, 9, "a:2"), first(1))}},
		{"the reply to its client was 2", []*Transaction{with(at(1, 9, "a:1"), first(2)), at(1, 9, "a:2"), at(10, 11, "a=1,2")}},
		{"more than were ever appended", []*Transaction{with(at(1, 9, "a:1"), first(1<<40))}},
		{"neither has seen the other", []*Transaction{at(1, 9, "a= b:1"), at(1, 9, "b= a:2"), at(1, 9, "a=2 b=1")}},
		{"3 transactions can't have happened", []*Transaction{at(1, 9, "a= b:1"), at(1, 9, "b= c:2"), at(1, 9, "c= a:3"), at(1, 9, "a=3 b=1 c=2")}},
		{"this history can't be checked", []*Transaction{at(1, 2, "a:1"), at(1, 2, "b:1")}},
	} {
		err := Check(c.all)
		if c.says == "" && err != nil || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("want %q: %v", c.says, err)
		}
		if testing.Verbose() {
			t.Log(err)
		}
	}
}

// model is a database that executes transactions serially.
type model map[string][]string

func (m model) apply(t *Transaction) {
	for i := range t.Ops {
		if op := &t.Ops[i]; op.Append != "" {
			m[op.Key] = append(m[op.Key], op.Append)
			op.Len = len(m[op.Key])
		} else {
			op.List = slices.Clip(m[op.Key])
		}
	}
}

func (m model) clone() model {
	m = maps.Clone(m)
	for key, list := range m {
		m[key] = slices.Clip(list)
	}
	return m
}

// random returns a shuffled history of n random transactions that the model has executed, and a final read of all keys.
// If mistake is not nil, it executes the first suitable transaction of the second half in place of the model.
func random(r *rand.Rand, n, clients int, mistake func(model, *Transaction) (made bool)) []*Transaction {
	m, keys := model{}, []string{"a", "b", "c", "d", "e"}[:1+r.IntN(5)]
	var all []*Transaction
	for i := range n {
		t := Draw(r, keys, fmt.Sprint(i))
		moment := time.Duration(10 * i)
		t.Client, t.Begin, t.End = i%clients, moment-time.Duration(r.IntN(10*clients)), moment+1+time.Duration(r.IntN(10*clients))
		switch r.IntN(10) {
		case 0:
			t.Outcome = Refused
		case 1:
			t.Outcome, t.End = Unknown, Never
			if r.IntN(2) == 0 {
				m.apply(t)
			}
			t.Ops = slices.DeleteFunc(t.Ops, func(op Op) bool { return op.Append == "" })
			for i := range t.Ops {
				t.Ops[i].Len = 0
			}
		default:
			if mistake != nil && i > n/2 && mistake(m, t) {
				mistake = nil
			} else {
				m.apply(t)
			}
			if r.IntN(3) == 0 {
				for i := range t.Ops {
					t.Ops[i].Len = 0
				}
			}
		}
		all = append(all, t)
	}
	last := &Transaction{Begin: time.Duration(20 * (n + clients)), End: Never - 1}
	for _, key := range keys {
		last.Ops = append(last.Ops, Op{Key: key})
	}
	m.apply(last)
	all = append(all, last)
	r.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
	return all
}

func TestSerialHistoriesPass(t *testing.T) {
	for seed := range tier.Sample[uint64](100, 500) {
		r := rand.New(rand.NewPCG(seed, 0))
		if err := Check(random(r, 1+r.IntN(300), 1+r.IntN(20), nil)); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// mistakes lists faulty ways to execute a transaction. Each function returns false if its bug does not apply to the
// given transaction.
var mistakes = map[string]func(m model, t *Transaction) bool{
	"forgotten": func(m model, t *Transaction) bool {
		m.clone().apply(t)
		return t.Writes()
	},
	"applied twice": func(m model, t *Transaction) bool {
		if t.Writes() {
			m.apply(t)
			m.apply(t)
		}
		return t.Writes()
	},
	"applied in part": func(m model, t *Transaction) bool {
		n := len(t.Ops) - 1
		if n < 1 || t.Ops[n].Append == "" {
			return false
		}
		m.clone().apply(t)
		m.apply(&Transaction{Ops: slices.Clone(t.Ops[:n])})
		return true
	},
	"reads an old state": func(m model, t *Transaction) bool {
		if t.Writes() || len(m[t.Ops[0].Key]) < 30 {
			return false
		}
		m.apply(t)
		t.Ops[0].List = t.Ops[0].List[:1]
		return true
	},
	"reads before it writes": func(m model, t *Transaction) bool {
		n := slices.IndexFunc(t.Ops, func(op Op) bool { return op.Append != "" })
		last := len(t.Ops) - 1
		if n < 0 || t.Ops[last].Append != "" || t.Ops[last].Key != t.Ops[n].Key {
			return false
		}
		old := slices.Clip(m[t.Ops[n].Key])
		m.apply(t)
		t.Ops[last].List = old
		return true
	},
}

func TestMistakesAreFound(t *testing.T) {
	for name, mistake := range mistakes {
		for seed := range tier.Sample[uint64](8, 50) {
			r := rand.New(rand.NewPCG(seed, 2))
			made := false
			all := random(r, 400, 1+r.IntN(20), func(m model, t *Transaction) bool {
				made = mistake(m, t)
				return made
			})
			if err := Check(all); !made || err == nil {
				t.Errorf("%s, seed %d: made %v, and nothing is found", name, seed, made)
			}
		}
	}
}

// spoil changes one random reply or timestamp in a history, as a faulty database might.
func spoil(r *rand.Rand, all []*Transaction) {
	t := all[r.IntN(len(all))]
	if r.IntN(4) == 0 {
		by := time.Duration(r.IntN(100) - 50)
		t.Begin += by
		if t.End < Never-1 {
			t.End += by
		}
		return
	}
	if len(t.Ops) == 0 || t.Outcome != Done {
		return
	}
	op := &t.Ops[r.IntN(len(t.Ops))]
	switch n := len(op.List); {
	case op.Append != "":
		op.Len = max(0, op.Len+r.IntN(3)-1)
	case n > 1 && r.IntN(2) == 0:
		i, k := r.IntN(n), r.IntN(n)
		op.List = slices.Clone(op.List)
		op.List[i], op.List[k] = op.List[k], op.List[i]
	default:
		op.List = op.List[:r.IntN(n+1)]
	}
}

// legal reports whether a history is strictly serializable, by an exhaustive search for a valid order.
func legal(all []*Transaction) bool {
	var calls []porcupine.Operation
	for i, t := range all {
		if t.Outcome != Refused {
			calls = append(calls, porcupine.Operation{ClientId: i, Input: t, Call: int64(t.Begin), Return: int64(t.End)})
		}
	}
	return porcupine.CheckOperations(porcupine.Model{
		Init: func() any { return model{} },
		Step: func(before, call, _ any) (bool, any) {
			m, want := before.(model).clone(), call.(*Transaction)
			got := &Transaction{Ops: slices.Clone(want.Ops)}
			m.apply(got)
			ok := true
			for i, op := range want.Ops {
				ok = ok && (op.Append != "" || slices.Equal(op.List, got.Ops[i].List)) && (op.Len == 0 || op.Len == got.Ops[i].Len)
			}
			return ok, m
		},
		Equal: func(a, b any) bool { return fmt.Sprint(a) == fmt.Sprint(b) },
	}, calls)
}

// For small random histories, some with wrong replies, Check must give the same verdict as an exhaustive search.
func TestCheckerAgreesWithExhaustiveSearch(t *testing.T) {
	verdicts := map[bool]int{}
	for seed := range uint64(3000) {
		r := rand.New(rand.NewPCG(seed, 1))
		all := random(r, 1+r.IntN(7), 1+r.IntN(5), nil)
		for range r.IntN(3) {
			spoil(r, all)
		}
		err, want := Check(all), legal(all)
		if (err == nil) != want {
			for _, one := range all {
				t.Log(one)
			}
			t.Fatalf("seed %d: legal %v, but: %v", seed, want, err)
		}
		verdicts[want]++
	}
	if verdicts[true] < 500 || verdicts[false] < 500 {
		t.Errorf("too few histories of a kind: %v", verdicts)
	}
}

func BenchmarkCheck(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	var all []*Transaction
	for set := range 500 { // Use many sets of keys, because a real run abandons a key when its list gets long.
		for _, t := range random(r, 100, 20, nil) {
			t.Begin, t.End = t.Begin+time.Duration(set*1000), min(t.End, Never-time.Duration(set*1000)-1)+time.Duration(set*1000)
			for k := range t.Ops {
				op := &t.Ops[k]
				op.Key = fmt.Sprint(set, op.Key)
				if op.Append != "" {
					op.Append = fmt.Sprint(set, "/", op.Append)
				}
				op.List = slices.Clone(op.List)
				for j := range op.List {
					op.List[j] = fmt.Sprint(set, "/", op.List[j])
				}
			}
			all = append(all, t)
		}
	}
	for b.Loop() {
		if err := Check(all); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(len(all)), "transactions")
}
