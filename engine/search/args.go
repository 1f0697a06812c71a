package search

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/replytext"
	"github.com/laurocaetano/foxtail/engine/search/internal/pace"
)

// These are the reasons for which an argument is bad, in the words of Redis.
var (
	errNoArgument = errors.New("Expected an argument, but none provided")
	errConvert    = errors.New("Could not convert argument to expected type")
	errBounds     = errors.New("Value is outside acceptable bounds")
	errUnknown    = errors.New("Unknown argument")
)

// badArguments wraps err in a message that names the option with the bad arguments. It returns nil if err is nil.
func badArguments(option string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("Bad arguments for %s: %w", option, err)
}

// shown prepares a client's text for an error message: it truncates the text to 256 bytes and puts it on one line.
func shown(text string) string {
	return replytext.OneLine(text[:min(len(text), 256)])
}

// cursor reads the arguments of a command from left to right. The strings that its methods return are copies.
type cursor struct {
	args [][]byte
	at   int
	work *pace.Meter
}

func (c *cursor) left() int { return len(c.args) - c.at }

// keyword returns the next argument in capitals without taking it, or "" if it can't be a keyword.
func (c *cursor) keyword() string {
	if c.left() == 0 || len(c.args[c.at]) > 32 {
		return ""
	}
	word := []byte(string(c.args[c.at]))
	for i, b := range word {
		if 'a' <= b && b <= 'z' {
			word[i] -= 'a' - 'A'
		}
	}
	return string(word)
}

// take skips the next argument if it is the keyword.
func (c *cursor) take(keyword string) bool {
	if c.left() == 0 || len(c.args[c.at]) != len(keyword) || !strings.EqualFold(string(c.args[c.at]), keyword) {
		return false
	}
	c.at++
	return true
}

// next consumes and returns the next argument. The caller must have checked that an argument is left.
func (c *cursor) next() string {
	c.work.Spend(1 + len(c.args[c.at])/pace.StepBytes)
	c.at++
	return string(c.args[c.at-1])
}

func (c *cursor) text() (string, error) {
	if c.left() == 0 {
		return "", errNoArgument
	}
	return c.next(), nil
}

func (c *cursor) number() (float64, error) {
	if c.left() == 0 {
		return 0, errNoArgument
	}
	n, ok := parseNumber(c.args[c.at])
	if !ok {
		return 0, errConvert
	}
	c.at++
	return n, nil
}

// integer consumes an integer argument, which may be written as 3.0 or 1e3. least is the minimum allowed value.
func (c *cursor) integer(least int64) (int64, error) {
	if c.left() == 0 {
		return 0, errNoArgument
	}
	n, err := strconv.ParseInt(string(c.args[c.at]), 10, 64)
	if err != nil {
		f, ok := parseNumber(c.args[c.at])
		if !ok || f != math.Trunc(f) || math.Abs(f) >= 1<<63 {
			return 0, errConvert
		}
		n = int64(f)
	}
	if n < least {
		return 0, errBounds
	}
	c.at++
	return n, nil
}

// list consumes a count n and the n arguments after it. A count of 0 gives an empty slice, not nil.
func (c *cursor) list() ([]string, error) {
	n, err := c.integer(0)
	if err != nil {
		return nil, err
	}
	if n > int64(c.left()) {
		return nil, errNoArgument
	}
	list := make([]string, n)
	for i := range list {
		list[i] = c.next()
	}
	return list, nil
}

// parseNumber parses a float64. It accepts infinities, but rejects NaN and values that overflow a float64.
func parseNumber(text []byte) (float64, bool) { return expression.ParseNumber(text) }
