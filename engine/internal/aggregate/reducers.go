package aggregate

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
)

// reducer is a compiled REDUCE clause of a GROUPBY step.
type reducer struct {
	name  string // name is the reducer function in upper case, such as "SUM".
	start func() accumulator
	slot  int

	by         int  // by is the slot of FIRST_VALUE's BY property, or negative without BY.
	descending bool // descending is true for FIRST_VALUE with DESC.
	quantile   float64
	sampleSize int
}

// accumulator is the state of a reducer for one group. Its result does not depend on the order of the rows.
type accumulator interface {
	add(m *meter, r *reducer, row *Row)
	result(m *meter, r *reducer) expression.Value
	append(dst []byte) []byte
	read(m *meter, in *reader)
}

var accumulators = map[string]func() accumulator{
	"COUNT":             func() accumulator { return new(counter) },
	"SUM":               func() accumulator { return new(moments) },
	"AVG":               func() accumulator { return new(moments) },
	"STDDEV":            func() accumulator { return &moments{squares: new(exactSum)} },
	"MIN":               func() accumulator { return &extreme{math.Inf(1)} },
	"MAX":               func() accumulator { return &extreme{math.Inf(-1)} },
	"QUANTILE":          func() accumulator { return new(numberList) },
	"TOLIST":            func() accumulator { return new(valueSet) },
	"COUNT_DISTINCT":    func() accumulator { return new(valueSet) },
	"COUNT_DISTINCTISH": func() accumulator { return new(leastHashes) },
	"FIRST_VALUE":       func() accumulator { return new(firstValue) },
	"RANDOM_SAMPLE":     func() accumulator { return new(sample) },
}

const sampleSizeMax = 1000

// newReducer compiles a REDUCE clause. COUNT takes no arguments, most reducers take one property, and three take more:
//
//	FIRST_VALUE property [BY property [ASC | DESC]]
//	QUANTILE property quantile [resolution]
//	RANDOM_SAMPLE property size
func (c *compiler) newReducer(clause reduceClause) (r *reducer, err error) {
	r = &reducer{name: strings.ToUpper(clause.name), by: -1}
	args := clause.args
	shown := expression.Shown(clause.name)

	property := func() (int, error) {
		if len(args) == 0 {
			return 0, errors.New("Missing arguments for " + shown)
		}
		name := strings.TrimPrefix(args[0], "@")
		args = args[1:]
		if slot, ok := c.resolve(name, true); ok {
			return slot, nil
		}
		return 0, fmt.Errorf("Property is not present in document or pipeline: `%s`", expression.Shown(name))
	}

	take := func(keyword string) (found bool) {
		if found = len(args) > 0 && strings.EqualFold(args[0], keyword); found {
			args = args[1:]
		}
		return found
	}

	switch r.start = accumulators[r.name]; {
	case r.start == nil:
		return nil, errors.New("No such reducer: " + shown)
	case r.name == "COUNT" && len(args) > 0:
		return nil, errors.New("Count accepts 0 values only")
	case r.name == "COUNT":
		return r, nil
	}

	if r.slot, err = property(); err != nil {
		return nil, err
	}

	switch r.name {
	case "FIRST_VALUE":
		if take("BY") {
			r.by, err = property()
			r.descending = !take("ASC") && take("DESC")
		}
	case "QUANTILE":
		args, err = r.parseQuantile(shown, args)
	case "RANDOM_SAMPLE":
		return r, r.parseSampleSize(args)
	default:
		return r, nil // Redis ignores further arguments
	}

	if err == nil && len(args) > 0 {
		err = fmt.Errorf("Unknown argument `%s` at position %d for %s", expression.Shown(args[0]),
			len(clause.args)-len(args), shown)
	}
	return r, err
}

// parseQuantile parses the arguments of the reducer QUANTILE and returns the unused ones. Redis' optional resolution
// is validated but ignored, because the quantile is computed exactly.
func (r *reducer) parseQuantile(name string, args []string) (rest []string, err error) {
	if len(args) == 0 {
		return nil, badArguments(name, errNoArgument)
	}
	var ok bool
	switch r.quantile, ok = expression.ParseNumber([]byte(args[0])); {
	case !ok:
		return nil, badArguments(name, errConvert)
	case r.quantile < 0 || r.quantile > 1:
		return nil, errors.New("Percentage must be between 0.0 and 1.0")
	case len(args) == 1:
		return nil, nil
	}
	resolution, err := ParseCount([]byte(args[1]), 0)
	if err == nil && (resolution < 1 || resolution > sampleSizeMax) {
		return nil, errors.New("Invalid resolution")
	}
	return args[2:], badArguments("<resolution>", err)
}

func (r *reducer) parseSampleSize(args []string) error {
	if len(args) == 0 {
		return badArguments("<sample size>", errNoArgument)
	}
	size, err := ParseCount([]byte(args[0]), 0)
	if size > sampleSizeMax {
		return errors.New("Sample size too large")
	}
	r.sampleSize = int(size)
	return badArguments("<sample size>", err)
}

// itemsOf returns the reducer's input values from row: the items of the property if it is a list, and otherwise its
// single value.
func (r *reducer) itemsOf(row *Row) []expression.Value {
	if v := &row.Values[r.slot]; v.Kind == expression.List {
		return v.Items()
	}
	return row.Values[r.slot : r.slot+1]
}
