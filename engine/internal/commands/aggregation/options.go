package aggregation

import (
	"errors"
	"fmt"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/search/words"
)

// options are the arguments of FT.AGGREGATE.
type options struct {
	query      [][]byte // the query and its options, as for FT.SEARCH
	steps      aggregate.Steps
	withCursor bool
	withCount  bool
	addsScores bool
	form       aggregate.Form
}

// parse parses the query and the options of FT.AGGREGATE. Each option is offered to the parsers of pipeline steps, row
// formats and other options in turn, until a parser consumes arguments.
func (o *options) parse(c *core.Call) error {
	args := c.Args[2:]
	o.query = append(o.query, args[0])
	for at := 1; at < len(args); {
		used, err := o.steps.Parse(args[at:])
		if used == 0 && err == nil && c.Level() >= feature.AggregateScores {
			used = o.parseForm(args[at])
		}
		if used == 0 && err == nil {
			used, err = o.parseOption(args, at)
		}
		if err != nil {
			return err
		}
		c.CountSteps(used)
		at += used
	}
	return nil
}

func keyword(arg []byte) string { return strings.ToUpper(string(arg[:min(len(arg), 32)])) }

// parseForm reads an option that changes the form of the rows. It returns 0 for any other argument.
func (o *options) parseForm(arg []byte) (used int) {
	switch keyword(arg) {
	case "WITHSCORES":
		o.query = append(o.query, arg)
		o.form.WithScores = true
	case "NOCONTENT":
		o.form.NoContent = true
	default:
		return 0
	}
	return 1
}

// parseOption parses the option at args[at], which is not a pipeline step, and returns the number of arguments
// consumed. Options that FT.SEARCH also has are copied to o.query, so that the parser of FT.SEARCH validates them.
func (o *options) parseOption(args [][]byte, at int) (used int, err error) {
	rest := args[at:]
	switch option := keyword(rest[0]); option {
	case "VERBATIM", "NOSTOPWORDS", "INORDER":
		used = 1
	case "WITHCOUNT", "WITHOUTCOUNT":
		o.withCount = option == "WITHCOUNT"
		return 1, nil
	case "SCORER":
		if used = min(2, len(rest)); used == 2 {
			if _, ok := words.ParseScoring(keyword(rest[1])); ok { // Scorer names are case-insensitive here.
				rest = [][]byte{rest[0], []byte(keyword(rest[1]))}
			}
		}
	case "SLOP", "LANGUAGE", "EXPANDER", "PAYLOAD", "TIMEOUT", "DIALECT", "FORMAT":
		used = min(2, len(rest))
	case "PARAMS", "INKEYS", "INFIELDS":
		// These options have the form "NAME count arg...". If the count is invalid, all remaining arguments are copied.
		used = len(rest)
		if len(rest) > 1 {
			if count, err := aggregate.ParseCount(rest[1], 0); err == nil {
				used = int(min(2+count, int64(used)))
			}
		}
	case "ADDSCORES":
		o.query = append(o.query, []byte("WITHSCORES"))
		o.addsScores = true
		return 1, nil
	case "WITHCURSOR":
		o.withCursor = true
		return parseCursor(rest)
	case "RETURN", "SUMMARIZE", "HIGHLIGHT":
		return 0, errors.New(option + " is not supported on FT.AGGREGATE")
	default:
		shown := expression.Shown(string(rest[0][:min(len(rest[0]), 256)]))
		return 0, fmt.Errorf("Unknown argument `%s` at position %d for <main>", shown, at)
	}

	o.query = append(o.query, rest[:used]...)
	return used, nil
}

// parseCursor validates WITHCURSOR [COUNT n] [MAXIDLE ms] and returns the number of arguments consumed. The values are
// discarded, because the client's session chooses the page size.
func parseCursor(args [][]byte) (used int, err error) {
	for used = 1; used < len(args); used += 2 {
		option := keyword(args[used])
		if option != "COUNT" && option != "MAXIDLE" {
			break
		}
		err = errors.New("Expected an argument, but none provided")
		if used+1 < len(args) {
			_, err = aggregate.ParseCount(args[used+1], 1)
		}
		if err != nil {
			return 0, fmt.Errorf("Bad arguments for %s: %w", option, err)
		}
	}
	return used, nil
}
