package hybrid

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/aggregate"
	"github.com/laurocaetano/foxtail/engine/search"
)

const (
	keyName   = "__key"
	scoreName = "__score"
)

var errDialect = errors.New("DIALECT is not supported in FT.HYBRID or any of its subqueries: they use dialect 2")

// request holds the parsed arguments of FT.HYBRID.
type request struct {
	text, scorer []byte // text and scorer are the query and the SCORER option of the SEARCH clause.

	// field and vector are the arguments of the VSIM clause, before parameters are substituted.
	field, vector []byte
	k             int
	radius        float64
	filter        []byte // filter is the FILTER query of the VSIM clause, or nil.
	isExact       bool   // isExact is true for POLICY ADHOC, which asks for a brute-force vector search.

	fusion
	// These are the aliases that YIELD_SCORE_AS gives to the three scores, or "".
	textName, vectorName, fusedName string

	params  [][]byte // params holds the alternating names and values of PARAMS.
	timeout []byte   // timeout is the argument of TIMEOUT, or nil.

	steps aggregate.Steps
	has   map[string]bool // has is the set of keywords that follow the SEARCH and VSIM clauses.
	named map[string]bool // named contains keyName or scoreName if the command asks for that property explicitly.
}

// parse parses the arguments of FT.HYBRID that follow the index name.
func parse(a arguments) (*request, error) {
	r := &request{
		k: 10, radius: math.Inf(1), fusion: fusion{window: 20, constant: 60, alpha: 0.3, beta: 0.7},
		has: map[string]bool{}, named: map[string]bool{},
	}

	if err := r.parseSearch(&a); err != nil {
		return nil, err
	}
	if err := r.parseVsim(&a); err != nil {
		return nil, err
	}
	for len(a) > 0 {
		if err := r.parseOption(&a); err != nil {
			return nil, err
		}
	}

	r.window = min(r.window, search.MaxResults)
	r.k = min(r.k, r.window)
	if r.fusedName == scoreName {
		r.fusedName, r.named[scoreName] = "", true
	}

	switch {
	case r.has["NOSORT"] && r.has["SORTBY"]:
		return nil, errors.New("NOSORT is not allowed with SORTBY")
	case r.has["NOSORT"] || r.steps.IsLimited():
		return r, nil
	}
	_, err := r.steps.Parse(bytes.Fields([]byte("LIMIT 0 10")))
	return r, err
}

// parseSearch parses "[2] SEARCH query [SCORER name] [YIELD_SCORE_AS name]", and consumes the following keyword VSIM.
// The optional 2 is the number of subqueries.
func (r *request) parseSearch(a *arguments) (err error) {
	a.take("2")
	if !a.take("SEARCH") {
		return errors.New("SEARCH keyword is required, and FT.HYBRID supports only two subqueries")
	}
	if len(*a) == 0 {
		return errors.New("No query string provided for SEARCH")
	}

	for r.text = a.next(); err == nil && !a.take("VSIM"); {
		switch {
		case len(*a) == 0:
			err = errors.New("VSIM argument is required")
		case a.take("SCORER"):
			r.scorer, err = a.value("SCORER")
		case a.take("YIELD_SCORE_AS"):
			err = parseName(a, &r.textName)
		case a.take("DIALECT"):
			err = errDialect
		default:
			err = fmt.Errorf("Unknown argument `%s` in SEARCH", shown(a.next()))
		}
	}
	return err
}

// parseName reads the value of YIELD_SCORE_AS.
func parseName(a *arguments, to *string) error {
	name, err := a.value("YIELD_SCORE_AS")
	if *to != "" {
		return errors.New("Duplicate YIELD_SCORE_AS argument")
	}
	*to = string(name)
	return err
}

// parseVsim parses the arguments of VSIM: @field vector [KNN ... | RANGE ...] [FILTER ...] [YIELD_SCORE_AS name].
func (r *request) parseVsim(a *arguments) (err error) {
	switch {
	case len(*a) == 0:
		return errors.New("Missing vector field name")
	case !bytes.HasPrefix((*a)[0], []byte("@")):
		return errors.New("Missing @ prefix for vector field name")
	case len(*a) == 1:
		return errors.New("Missing vector argument")
	}

	r.field, r.vector = a.next()[1:], a.next()
	if a.take("KNN") {
		err = r.parseKNN(a)
	} else if a.take("RANGE") {
		err = r.parseRange(a)
	}
	if err == nil && a.take("FILTER") {
		err = r.parseFilter(a)
	}
	for err == nil && a.take("YIELD_SCORE_AS") {
		err = parseName(a, &r.vectorName)
	}
	return err
}

// parseKNN parses the KNN clause. Options that tune Redis' HNSW graph are validated and then ignored, because a
// Foxtail search index has no such graph.
func (r *request) parseKNN(a *arguments) error {
	o, err := a.clause("KNN", "K", "EF_RUNTIME", "SHARD_K_RATIO", "YIELD_SCORE_AS")
	if err == nil && !o.has("K") {
		err = errors.New("Missing required argument K")
	}
	r.vectorName = string(o["YIELD_SCORE_AS"])
	return cmp.Or(err, o.positive("K", &r.k), o.positive("EF_RUNTIME", new(int)),
		o.number("SHARD_K_RATIO", math.SmallestNonzeroFloat64, 1, new(float64)))
}

func (r *request) parseRange(a *arguments) error {
	o, err := a.clause("RANGE", "RADIUS", "EPSILON", "YIELD_SCORE_AS")
	if err == nil && !o.has("RADIUS") {
		err = errors.New("Missing required argument RADIUS")
	}
	r.k = search.MaxResults
	r.vectorName = string(o["YIELD_SCORE_AS"])
	return cmp.Or(err, o.number("RADIUS", 0, math.Inf(1), &r.radius),
		o.number("EPSILON", math.SmallestNonzeroFloat64, math.Inf(1), new(float64)))
}

// parseFilter parses the FILTER of a VSIM clause, which is either "query" or "count query [option value]...".
func (r *request) parseFilter(a *arguments) (err error) {
	if r.filter, err = a.value("FILTER"); err != nil {
		return err
	}
	count, isCounted := integer(r.filter, 0)
	switch {
	case !isCounted:
		return nil
	case count > len(*a):
		return fmt.Errorf("Not enough arguments in FILTER, specified %d but provided only %d", count, len(*a))
	case count%2 == 0:
		return errors.New("FILTER takes a filter-expression, and then pairs of an option and its value")
	}

	r.filter = a.next()
	o, err := a.pairs(count-1, "FILTER", []string{"POLICY", "BATCH_SIZE"})
	policy := arguments{o["POLICY"]}.keyword()
	if r.isExact = policy == "ADHOC"; o.has("POLICY") && !r.isExact && policy != "BATCHES" {
		return errors.New("POLICY: Invalid value for argument")
	}
	// BATCH_SIZE is validated and then ignored.
	return cmp.Or(err, o.positive("BATCH_SIZE", new(int)))
}

// parseOption parses one of the options or aggregation steps that follow the SEARCH and VSIM clauses.
func (r *request) parseOption(a *arguments) (err error) {
	keyword := a.keyword()
	if used, err := r.steps.Parse(*a); err != nil || used > 0 {
		r.has[keyword] = true
		step := (*a)[:used]
		*a = (*a)[used:]
		return cmp.Or(err, r.noteNames(keyword, step))
	}

	if r.has[keyword] {
		return errors.New(keyword + ": Argument specified multiple times")
	}
	r.has[keyword] = true

	switch word := a.next(); keyword {
	case "NOSORT":
	case "COMBINE":
		err = r.parseCombine(a)
	case "PARAMS":
		err = r.parseParams(a)
	case "TIMEOUT":
		r.timeout, err = a.value(keyword)
	case "DIALECT":
		err = errDialect
	case "FORMAT":
		if !a.take("STRING") {
			err = errors.New("FT.HYBRID supports only FORMAT STRING")
		}
	case "WITHCURSOR", "EXPLAINSCORE":
		err = errors.New(keyword + " is not supported in FT.HYBRID")
	default:
		err = errors.New(shown(word) + ": Unknown argument")
	}
	return err
}

// noteNames records in r.named whether a LOAD or APPLY step asks for __key or __score explicitly. It also checks that
// each name in LOAD begins with @ or $, which FT.AGGREGATE does not require.
func (r *request) noteNames(keyword string, step arguments) error {
	// The steps have the forms "APPLY expression AS name" and "LOAD count name [AS alias]...".
	if keyword == "APPLY" && len(step) == 4 {
		r.named[shown(step[3])] = true
	}
	if keyword != "LOAD" {
		return nil
	}

	for step = step[min(2, len(step)):]; len(step) > 0; {
		name := step.next()
		switch {
		case len(name) == 0 || name[0] != '@' && name[0] != '$':
			return fmt.Errorf("Missing prefix: name requires '@' prefix, JSON path require '$' prefix, got: %s in LOAD",
				shown(name))
		case step.take("AS"):
			step = step[min(1, len(step)):]
		case string(name) == "@"+keyName || string(name) == "@"+scoreName:
			r.named[string(name[1:])] = true
		}
	}
	return nil
}

// parseCombine parses the arguments of COMBINE, which selects a weighted sum of the scores (LINEAR) or reciprocal rank
// fusion (RRF). YIELD_SCORE_AS may be among the method's options or follow them.
func (r *request) parseCombine(a *arguments) (err error) {
	var o options
	if r.isLinear = a.take("LINEAR"); r.isLinear {
		o, err = a.clause("LINEAR", "ALPHA", "BETA", "WINDOW", "YIELD_SCORE_AS")
	} else if a.take("RRF") {
		o, err = a.clause("RRF", "CONSTANT", "WINDOW", "YIELD_SCORE_AS")
	} else {
		err = errors.New("COMBINE: Invalid value for argument: the methods are RRF and LINEAR")
	}

	switch r.fusedName = string(o["YIELD_SCORE_AS"]); {
	case err != nil:
	case o.has("ALPHA") && !o.has("BETA"):
		err = errors.New("Missing value for BETA")
	case o.has("BETA") && !o.has("ALPHA"):
		err = errors.New("Missing value for ALPHA")
	case a.take("YIELD_SCORE_AS"):
		err = parseName(a, &r.fusedName)
	}
	const most = math.MaxFloat64
	return cmp.Or(err, o.positive("WINDOW", &r.window), o.number("CONSTANT", 0, most, &r.constant),
		o.number("ALPHA", -most, most, &r.alpha), o.number("BETA", -most, most, &r.beta))
}

func (r *request) parseParams(a *arguments) error {
	arg, err := a.value("PARAMS")
	count, ok := integer(arg, 2)
	hasPairs := ok && count%2 == 0 && count <= len(*a)
	if err != nil || !hasPairs {
		return errors.New("Parameters must be specified in PARAM VALUE pairs")
	}
	r.params, *a = (*a)[:count], (*a)[count:]
	return nil
}
