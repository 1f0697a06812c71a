package hybrid

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// arguments holds the command arguments that remain to be parsed.
type arguments [][]byte

// keywordMax is the number of bytes of an argument that are examined as a keyword or number, or quoted in an error.
// Every keyword and number is shorter, and the limit avoids copying a whole vector.
const keywordMax = 64

// shown returns arg truncated to keywordMax bytes, for example to quote it in an error message.
func shown(arg []byte) string { return string(arg[:min(len(arg), keywordMax)]) }

// keyword returns the next argument in upper case without consuming it, or "" if no argument is left.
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

// next consumes and returns the next argument. REQUIRES: an argument is left.
func (a *arguments) next() []byte {
	arg := (*a)[0]
	*a = (*a)[1:]
	return arg
}

// take consumes the next argument if it equals keyword, ignoring case, and reports whether it did.
func (a *arguments) take(keyword string) bool {
	is := a.keyword() == keyword
	if is {
		a.next()
	}
	return is
}

// value consumes the next argument as the value of the named option. It returns an error if no argument is left.
func (a *arguments) value(option string) ([]byte, error) {
	if len(*a) == 0 {
		return nil, errors.New("Missing argument value for " + option)
	}
	return a.next(), nil
}

// options maps the upper-case option names of a clause, such as KNN or RRF, to their values.
type options map[string][]byte

// clause parses an argument count followed by that many arguments, which are pairs of option name and value. names
// lists the allowed options, and the parameter clause names the clause in error messages.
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

// pairs consumes count arguments as pairs of an option and its value. Each option must be in names, and may occur once.
// clause names the enclosing clause in errors.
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

// positive parses the named option as a positive integer into *to. If the option is absent, *to is unchanged.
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

// number parses the named option as a float in [least, most] into *to. If the option is absent, *to is unchanged.
func (o options) number(name string, least, most float64, to *float64) error {
	if !o.has(name) {
		return nil
	}

	f, err := strconv.ParseFloat(shown(o[name]), 64)
	*to = f
	isInRange := least <= f && f <= most // NaN is in no range.
	if err != nil || len(o[name]) > keywordMax || !isInRange {
		return fmt.Errorf("Invalid %s value", name)
	}
	return nil
}

// integer parses arg as an integer n >= least. The result saturates at 2^31 - 1, so that it does not depend on the
// platform's size of an int.
func integer(arg []byte, least int64) (n int, ok bool) {
	wide, err := strconv.ParseInt(shown(arg), 10, 64)
	return int(min(wide, math.MaxInt32)), err == nil && len(arg) <= keywordMax && wide >= least
}
