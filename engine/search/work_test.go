package search

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// Each query has one step that takes long. That step must call Env.Work repeatedly while it runs, so that an error from
// Env.Work can abort it.
func TestLongPartsOfQueriesReportWork(t *testing.T) {
	long := strings.Repeat("a", 1<<18)
	content := fmt.Sprintf(`{"t":"%s %s","g":"%s"}`, long, strings.Repeat("x y ", 20_000), long)
	s := newStore(t, "i SCHEMA t TEXT g TAG", content)
	pattern := "w'*" + strings.Repeat("a", 1<<16) + "b'"
	errEnough := errors.New("enough")
	for _, line := range []string{
		pattern + " DIALECT 2", "@g:{" + pattern + "} DIALECT 2", "`(x|x|x) (y|y|y)` SLOP 0",
	} {
		calls := 0
		_, err := Run([]*Index{s.Index}, request(t, s.def, line), Env{Work: func(steps int) error {
			calls++
			if calls == 100 || steps > 100_000 {
				return errEnough
			}
			return nil
		}})
		if !errors.Is(err, errEnough) || calls != 100 {
			t.Errorf("%.30s: %v after %d reports", line, err, calls)
		}
	}
}

func TestParsingReportsWork(t *testing.T) {
	d := create(t, "i SCHEMA t TEXT")
	for _, line := range []string{
		strings.Repeat("fox|", 10_000) + "fox", "* RETURN 10000" + strings.Repeat(" t", 10_000),
		"*" + strings.Repeat(" VERBATIM", 10_000),
	} {
		calls := 0
		if _, err := ParseSearch(d, nil, split(line), testLevel, func(int) { calls++ }); err != nil || calls < 100 {
			t.Errorf("%.30s: %v after %d reports", line, err, calls)
		}
	}
}

func TestLongInfixIsFoundAcrossPieces(t *testing.T) {
	for _, at := range []int{0, 65_537, 131_075, 300_000, 399_997} {
		s := newStore(t, "i SCHEMA g TAG", `{"g":"`+strings.Repeat("a", at)+"fox"+strings.Repeat("a", 399_997-at)+`"}`)
		s.expect(t, "@g:{*fox*} DIALECT 2", "1 a", "@g:{*owl*} DIALECT 2", "0")
	}
}

func TestQueriesHaveBoundedMemory(t *testing.T) {
	name := strings.Repeat("n", 20_000)
	d := create(t, "i SCHEMA "+name+" TEXT NOSTEM")
	r := request(t, d, "@"+name+":("+strings.Repeat("x|", 1000)+"x) DIALECT 2")
	if _, err := Explain(nil, r, Env{}); !errors.Is(err, errExplainedTooLong) {
		t.Errorf("an explanation of 20 MB ends with %v", err)
	}
	if text, err := Explain(nil, r, Env{OldLimits: true}); err != nil || len(text) < 20_000_000 {
		t.Errorf("an old entry gets %d bytes and %v", len(text), err)
	}
	parts := make([]*Index, 64)
	for i := range parts {
		parts[i] = NewIndex(d)
	}
	_, err := Run(parts, request(t, d, strings.Repeat("x|", 90_000)+"x VERBATIM"), Env{})
	if err == nil || err.Error() != errTooLarge.Error() {
		t.Errorf("90,000 words in 64 parts end with %v", err)
	}
}

func TestLongRankingAnnouncesItsWorkInAdvance(t *testing.T) {
	s := newStore(t, "i SCHEMA t TEXT g TAG")
	for i := range 4000 {
		s.put(fmt.Sprint(i), object{"t": "fox" + strings.Repeat(" owl", i%7), "g": "x"})
	}

	for _, line := range []string{"fox", "fox|owl", "fox|@g:{x}"} {
		var done, doneBefore, foreseen int
		env := Env{
			Work: func(steps int) error {
				done += steps
				return nil
			},
			Foresee: func(steps int) error {
				doneBefore, foreseen = done, steps
				return nil
			},
		}
		if _, err := Run([]*Index{s.Index}, request(t, s.def, line), env); err != nil {
			t.Fatal(err)
		}
		rest := done - doneBefore
		if rest < done/2 || foreseen < rest/2 || foreseen > rest*5/4 {
			t.Errorf("%s: after %d steps, %d more were foreseen and %d taken", line, doneBefore, foreseen, rest)
		}

		errLong := errors.New("long")
		env.Foresee = func(int) error { return errLong }
		if _, err := Run([]*Index{s.Index}, request(t, s.def, line), env); err != errLong {
			t.Errorf("%s: a refused estimate ends the query with %v", line, err)
		}
	}
}
