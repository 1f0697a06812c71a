package aggregate

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
)

// These constants limit the size of a pipeline, because parsing cannot be suspended.
const (
	stepsMax     = 1000
	stepArgsMax  = 16384
	stepBytesMax = 256 << 10
	sortKeysMax  = 8
	sortedRows   = 10 // sortedRows is the number of rows that SORTBY returns without MAX or LIMIT, as in Redis.
)

var (
	errNoArgument = errors.New("Expected an argument, but none provided")
	errConvert    = errors.New("Could not convert argument to expected type")
	errBounds     = errors.New("Value is outside acceptable bounds")
	errTooLong    = fmt.Errorf("An aggregation is limited to %d steps, with %d arguments and %d bytes in all",
		stepsMax, stepArgsMax, stepBytesMax)
)

// Steps holds the parsed steps of an aggregation, before property names are resolved. The zero value has no steps.
type Steps struct {
	list        []step
	arranged    *arrangeStep // arranged is the SORTBY or LIMIT step after the last GROUPBY, or nil.
	args, bytes int
	onlyCounts  bool // onlyCounts is true for LIMIT 0 0, which asks for the total without rows.
}

type step interface{ compile(c *compiler) error }

type loadStep struct {
	isAll bool
	names []string
}

type applyStep struct {
	text, alias string
	isFilter    bool
}

type groupStep struct {
	properties []string
	reducers   []reduceClause
}

type reduceClause struct {
	name, alias string
	args        []string
}

// arrangeStep is a parsed SORTBY with its LIMIT. As in Redis, the two clauses form one step, at the position of
// whichever comes first.
type arrangeStep struct {
	names         []string
	descending    []bool
	offset, count int64
	hasCount      bool
}

// IsLimited reports whether the steps have a SORTBY or LIMIT that no GROUPBY follows.
func (s *Steps) IsLimited() bool { return s.arranged != nil }

// Bytes returns the total length of the arguments that Parse has consumed.
func (s *Steps) Bytes() int { return s.bytes }

// Parse parses the step at the start of args and appends the step to s. It returns the number of arguments consumed,
// which is 0 if args[0] is not a step keyword.
func (s *Steps) Parse(args [][]byte) (used int, err error) {
	w := &words{rest: args, steps: s}
	switch {
	case w.take("LOAD"):
		err = s.parseLoad(w)
	case w.take("APPLY"):
		err = s.parseApply(w, false)
	case w.take("FILTER"):
		err = s.parseApply(w, true)
	case w.take("GROUPBY"):
		err = s.parseGroup(w)
	case w.take("SORTBY"):
		err = s.parseSort(w)
	case w.take("LIMIT"):
		err = s.parseLimit(w)
	}
	if s.isTooLong() {
		err = errTooLong
	}
	return len(args) - len(w.rest), err
}

func (s *Steps) isTooLong() bool {
	return len(s.list) > stepsMax || s.args > stepArgsMax || s.bytes > stepBytesMax
}

// words consumes the arguments of aggregation steps from left to right. It discards the remaining arguments once the
// steps exceed their size limits.
type words struct {
	rest  [][]byte
	steps *Steps
}

func (w *words) take(keyword string) bool {
	if len(w.rest) == 0 || len(w.rest[0]) != len(keyword) || !strings.EqualFold(string(w.rest[0]), keyword) {
		return false
	}
	_, err := w.text()
	return err == nil
}

func (w *words) text() (string, error) {
	if len(w.rest) == 0 {
		return "", errNoArgument
	}
	word := w.rest[0]
	w.rest = w.rest[1:]
	w.steps.args, w.steps.bytes = w.steps.args+1, w.steps.bytes+len(word)
	if w.steps.isTooLong() {
		w.rest = nil
		return "", errTooLong
	}
	return string(word), nil
}

// ParseCount parses text as an integer n >= least. Float notation, such as 3.0 or 1e3, is accepted.
func ParseCount(text []byte, least int64) (int64, error) {
	n, ok := expression.ParseNumber(text)
	switch {
	case !ok || n != math.Trunc(n) || math.IsInf(n, 0):
		return 0, errConvert
	case n < float64(least):
		return 0, errBounds
	}
	return int64(min(n, 1<<62)), nil
}

func (w *words) count() (int64, error) {
	text, err := w.text()
	if err != nil {
		return 0, err
	}
	return ParseCount([]byte(text), 0)
}

// list consumes a count and then that many arguments, and returns those arguments.
func (w *words) list() (list []string, err error) {
	n, err := w.count()
	for ; n > 0 && err == nil; n-- {
		var text string
		text, err = w.text()
		list = append(list, text)
	}
	return list, err
}

// badArguments wraps err in Redis' message "Bad arguments for <option>". It returns nil if err is nil.
func badArguments(option string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("Bad arguments for %s: %w", expression.Shown(option), err)
}

func (s *Steps) parseLoad(w *words) (err error) {
	load := &loadStep{isAll: w.take("*")}
	s.list = append(s.list, load)
	if !load.isAll {
		load.names, err = w.list()
	}
	if err == errConvert {
		err = errors.New("Expected number of fields or `*`")
	}
	return badArguments("LOAD", err)
}

func (s *Steps) parseApply(w *words, isFilter bool) error {
	text, err := w.text()
	if err != nil {
		return badArguments("APPLY/FILTER", err)
	}
	apply := &applyStep{text: text, alias: text, isFilter: isFilter}
	s.list = append(s.list, apply)
	if !isFilter && w.take("AS") {
		if apply.alias, err = w.text(); err != nil {
			return errors.New("AS needs argument")
		}
	}
	return nil
}

// parseGroup parses the arguments of GROUPBY: count @property... [REDUCE function count arg... [AS alias]]...
func (s *Steps) parseGroup(w *words) error {
	names, err := w.list()
	if err != nil {
		return badArguments("GROUPBY", err)
	}

	group := new(groupStep)
	// Clearing s.arranged makes a later SORTBY or LIMIT begin a new step, which applies to the groups.
	s.list, s.arranged = append(s.list, group), nil
	for _, name := range names {
		if !strings.HasPrefix(name, "@") {
			return fmt.Errorf("Bad arguments for GROUPBY: Unknown property `%s`. Did you mean `@%[1]s`?",
				expression.Shown(name))
		}
		group.properties = append(group.properties, name[1:])
	}

	for w.take("REDUCE") {
		var r reduceClause
		if r.name, err = w.text(); err != nil {
			return badArguments("REDUCE", err)
		}
		if r.args, err = w.list(); err != nil {
			return badArguments(r.name, err)
		}

		if !w.take("AS") {
			r.alias = generatedAlias(r.name, r.args)
		} else if r.alias, err = w.text(); err != nil {
			return badArguments("AS", err)
		}
		group.reducers = append(group.reducers, r)
	}
	return nil
}

func generatedAlias(reducer string, args []string) string {
	alias := []byte("__generated_alias" + reducer)
	for i, arg := range args {
		if i > 0 {
			alias = append(alias, ',')
		}
		alias = append(alias, strings.TrimLeft(arg, "@")...)
	}
	for i, b := range alias {
		if 'A' <= b && b <= 'Z' {
			alias[i] += 'a' - 'A'
		}
	}
	return string(alias)
}

func (s *Steps) arrangement() *arrangeStep {
	if s.arranged == nil {
		s.arranged = new(arrangeStep)
		s.list = append(s.list, s.arranged)
	}
	return s.arranged
}

// parseSort parses the arguments of SORTBY: count (@property [ASC | DESC])... [MAX n].
func (s *Steps) parseSort(w *words) error {
	a := s.arrangement()
	if a.names != nil {
		return errors.New("Multiple SORTBY steps are not allowed. Sort multiple fields in a single step")
	}

	list, err := w.list()
	if err != nil {
		return badArguments("SORTBY", err)
	}

	for _, word := range list {
		switch isName, isDesc := strings.HasPrefix(word, "@"), strings.EqualFold(word, "DESC"); {
		case isName && len(a.names) == sortKeysMax:
			return fmt.Errorf("Cannot sort by more than %d fields", sortKeysMax)
		case isName:
			a.names, a.descending = append(a.names, word[1:]), append(a.descending, false)
		case !isDesc && !strings.EqualFold(word, "ASC"):
			return fmt.Errorf("MISSING ASC or DESC after sort field (%s)", expression.Shown(word))
		case len(a.names) > 0:
			a.descending[len(a.names)-1] = isDesc
		}
	}

	if w.take("MAX") {
		a.count, err = w.count()
		a.hasCount = a.count > 0
	}
	// badArguments returns nil if err is nil.
	return badArguments("MAX", err)
}

// parseLimit parses "offset count" into the step that LIMIT shares with SORTBY. LIMIT 0 0 asks only for the total.
func (s *Steps) parseLimit(w *words) error {
	if len(w.rest) < 2 {
		return errors.New("LIMIT requires two arguments")
	}
	offset, err1 := w.count()
	count, err2 := w.count()
	switch {
	case err1 != nil || err2 != nil:
		return errors.New("LIMIT needs two numeric arguments")
	case count == 0 && offset != 0:
		return errors.New("The `offset` of the LIMIT must be 0 when `num` is 0")
	case offset > search.MaxResults:
		return fmt.Errorf("OFFSET exceeds maximum of %d", search.MaxResults)
	}

	a := s.arrangement()
	a.offset, a.count, a.hasCount = offset, count, true
	s.onlyCounts = s.onlyCounts || count == 0
	return nil
}
