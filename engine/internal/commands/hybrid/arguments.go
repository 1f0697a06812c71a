package hybrid

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// arguments are those that a parser has not read yet.
type arguments [][]byte

// keywordMax is longer than every keyword and every number, so that a vector is never copied or quoted.
const keywordMax = 64

// shown returns an argument as an error quotes it.
func shown(arg []byte) string { return string(arg[:min(len(arg), keywordMax)]) }

// keyword returns the next argument in capitals, without reading it. It is empty at the end.
func (a arguments) keyword() string {
	if len(a) == 0 {
		return ""
	}
	return strings.Map(func(r rune) rune {
		if 'a' <= r && r <= 'z' {
			return r - 'a' + 'A'
		}
		return r
	}, shown(a[0]))
}

// next reads an argument. REQUIRES: there is one.
func (a *arguments) next() []byte {
	arg := (*a)[0]
	*a = (*a)[1:]
	return arg
}

// take reads the next argument if it is the keyword.
func (a *arguments) take(keyword string) bool {
	is := a.keyword() == keyword
	if is {
		a.next()
	}
	return is
}

// value reads the value of an option.
func (a *arguments) value(option string) ([]byte, error) {
	if len(*a) == 0 {
		return nil, errors.New("Missing argument value for " + option)
	}
	return a.next(), nil
}

// options are the values of a clause by their names in capitals.
type options map[string][]byte

// clause reads a count, and so many arguments: pairs of one of the names and a value.
func (a *arguments) clause(clause string, names ...string) (options, error) {
	if len(*a) == 0 {
		return nil, errors.New("Missing argument count for " + clause)
	}
	count, ok := integer(a.next(), 0)
	switch {
	case !ok:
		return nil, errors.New("Invalid argument count: expected an unsigned integer")
	case count%2 != 0:
		return nil, fmt.Errorf("Invalid argument count: %d (must be a positive even number for key/value pairs)", count)
	}
	return a.pairs(count, clause, names)
}

func (a *arguments) pairs(count int, clause string, names []string) (options, error) {
	o := options{}
	for i := 0; i < count; i += 2 {
		name := a.keyword()
		switch _, isRepeated := o[name]; {
		case len(*a) == 0:
			return nil, fmt.Errorf("Expected arguments %d, but %d were provided", count, i)
		case !slices.Contains(names, name):
			return nil, fmt.Errorf("Unknown argument `%s` in %s", shown(a.next()), clause)
		case isRepeated:
			return nil, fmt.Errorf("Duplicate %s argument", name)
		}
		a.next()
		value, err := a.value(name)
		if err != nil {
			return nil, err
		}
		o[name] = value
	}
	return o, nil
}

func (o options) has(name string) bool {
	_, has := o[name]
	return has
}

// positive sets to to the value of an option, if there is one.
func (o options) positive(name string, to *int) error {
	if !o.has(name) {
		return nil
	}
	var ok bool
	if *to, ok = integer(o[name], 1); !ok {
		return fmt.Errorf("Invalid %s value", name)
	}
	return nil
}

// number sets to to the value of an option, if there is one. The value must be from least to most.
func (o options) number(name string, least, most float64, to *float64) error {
	if !o.has(name) {
		return nil
	}
	f, err := strconv.ParseFloat(shown(o[name]), 64)
	if *to = f; err != nil || len(o[name]) > keywordMax || !(least <= f && f <= most) {
		return fmt.Errorf("Invalid %s value", name)
	}
	return nil
}

// integer saturates at 2^31 - 1, so that results do not depend on the size of an int.
func integer(arg []byte, least int64) (n int, ok bool) {
	wide, err := strconv.ParseInt(shown(arg), 10, 64)
	return int(min(wide, math.MaxInt32)), err == nil && len(arg) <= keywordMax && wide >= least
}
