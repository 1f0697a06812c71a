package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Kind is the type of a directive's value, which determines how the value is parsed.
type Kind uint8

const (
	String Kind = iota
	Bool        // yes | no
	Int
	Bytes // a memory value: 100, 10kb, 64mb, 1gb
	Octal
	Enum
	Words // several words, kept as one string
)

// Property says how a directive may be changed and shown.
type Property uint8

const (
	Immutable   Property = 1 << iota // can be set only at startup
	Secret                           // not written to the log
	Repeated                         // repeated lines append to the value instead of replacing it
	Shared                           // CONFIG SET applies to all nodes
	Retired                          // obsolete in Redis; accepted at startup, but unknown to CONFIG
	ChangesUser                      // CONFIG SET changes a user, and users are replicated to all nodes
)

// Directive defines one configuration setting: its name, type, default, limits and documentation.
type Directive struct {
	Section  string // heading of the help section that starts at this directive
	Name     string
	Alias    string
	Kind     Kind
	Default  string
	Min, Max int64 // limits for Int, Bytes and Octal; a Max of 0 means no upper limit
	Values   []string
	Is       Property
	Unit     string // the unit of an Int value, such as "seconds"
	Doc      string // sentences for users, the first being a summary; empty: the directive has no effect
	// Check validates and normalizes a non-numeric value. If Check is nil, any value of the type is accepted.
	Check func(v string) (string, error)
	// Fixed is set if Foxtail supports only the directive's default, although another value would change replies. The
	// text explains how Foxtail behaves instead.
	Fixed       string
	alsoDefault []string // values with the same meaning as the default, in lower case
}

func (d *Directive) is(p Property) bool { return d.Is&p != 0 }

// parse returns the canonical form of v, which CONFIG GET shows.
func (d *Directive) parse(v string) (string, error) {
	switch d.Kind {
	case Bool:
		if v = strings.ToLower(v); v != "yes" && v != "no" {
			return "", errors.New("argument must be 'yes' or 'no'")
		}
	case Int:
		n, err := strconv.ParseInt(v, 10, 64)
		if err != nil {
			return "", errors.New("argument couldn't be parsed into an integer")
		}
		return strconv.FormatInt(n, 10), d.between(n)
	case Octal:
		n, err := strconv.ParseInt(v, 8, 64)
		if err != nil {
			return "", errors.New("argument couldn't be parsed as an octal number")
		}
		return strconv.FormatInt(n, 8), d.between(n)
	case Bytes:
		if isOff := v == "-1" && d.Min < 0; isOff {
			return v, nil
		}
		n, err := parseBytes(v)
		if err != nil {
			return "", err
		}
		return strconv.FormatInt(n, 10), d.between(n)
	case Enum:
		if v = strings.ToLower(v); !slices.Contains(d.Values, v) {
			return "", fmt.Errorf("argument(s) must be one of the following: %s", strings.Join(d.Values, ", "))
		}
	}

	if d.Check != nil {
		return d.Check(v)
	}
	return v, nil
}

func (d *Directive) between(n int64) error {
	lo, hi := d.Min, d.Max
	if hi == 0 {
		hi = math.MaxInt64
	}
	if n < lo || n > hi {
		return fmt.Errorf("argument must be between %d and %d inclusive", lo, hi)
	}
	return nil
}

var byteUnits = []struct {
	suffix string
	factor int64
}{
	{"kb", 1 << 10}, {"mb", 1 << 20}, {"gb", 1 << 30},
	{"k", 1000}, {"m", 1000 * 1000}, {"g", 1000 * 1000 * 1000}, {"b", 1},
}

var errMemoryValue = errors.New("argument must be a memory value")

// parseBytes reads a memory value with Redis' units: k, m, g are powers of
// 1000, kb, mb, gb of 1024.
func parseBytes(v string) (int64, error) {
	s, factor := strings.ToLower(v), int64(1)
	for _, u := range byteUnits {
		if rest, ok := strings.CutSuffix(s, u.suffix); ok {
			s, factor = rest, u.factor
			break
		}
	}
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || n < 0 || n > math.MaxInt64/factor {
		return 0, errMemoryValue
	}
	return n * factor, nil
}
