package aggregate

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/expression"
	"github.com/laurocaetano/foxtail/engine/search"
)

// Input describes the rows that enter a pipeline.
type Input struct {
	Definition *search.Definition
	Dialect    int
	// Given names the leading columns of each row, which the caller fills in instead of the loader.
	Given []string

	// Request is the search whose hits are passed to Run.AddHit. If Request is set, its vector distances and score
	// replace Given.
	Request *search.Request
	// HidesScore keeps the score of Request from becoming the property __score.
	HidesScore bool
	Form       Form
}

// Pipeline is a compiled list of FT.AGGREGATE steps. Executing a Pipeline does not modify it.
type Pipeline struct {
	input  Input
	stages []*stage // Every stage except the last ends by sorting or grouping its rows.
	fields []*field // fields lists the columns that are loaded from documents.
	// lateInputs lists the fields that are loaded after the first stage and that a later step reads. It omits fields
	// that appear only in the reply.
	lateInputs []*field
	output     []column
	all        *field // all is the column for LOAD *, or nil if the output has none.
	shown      map[string]bool
	onlyCounts bool
	isGrouped  bool
	passes     int // passes is the total cost of the expressions per row (see expression.Node.Cost).
	// multiplies is true if a step can produce much more data than it reads, so that the cost has no bound.
	multiplies bool

	opensDocuments bool // opensDocuments is true if the first stage reads fields that the index does not store.
}

// stage is a section of a pipeline: consecutive APPLY and FILTER steps, and the SORTBY, LIMIT or GROUPBY that collects
// their rows.
type stage struct {
	scope       *scope
	normalizes  bool // normalizes is true if the stage first divides all scores by the highest score.
	expressions []evaluation
	sorting     *sorting
	grouping    *grouping
}

func (s *stage) filters() bool {
	return slices.ContainsFunc(s.expressions, func(e evaluation) bool { return e.slot < 0 })
}

type evaluation struct {
	node *expression.Node
	slot int // slot receives the result of an APPLY, and is negative for a FILTER.
}

// scope maps property names to slots (indexes in Row.Values) for the part of a pipeline between two GROUPBY steps.
// Each step writes to a new slot, even if it redefines a name. A field can therefore be loaded at any time before its
// first use.
type scope struct {
	columns []column
	byName  map[string]int // byName maps a property name to its index in columns.
	width   int            // width is the number of slots in a row.
}

type column struct {
	name  string
	slot  int
	field *field // nil if the value is computed
}

// put allocates a new slot in the row and binds the property name to it, replacing any earlier binding. f is nil for a
// computed property.
func (s *scope) put(name string, f *field) (slot int) {
	c := column{name, s.width, f}
	if i, ok := s.byName[name]; ok {
		s.columns[i] = c
	} else {
		s.byName[name], s.columns = len(s.columns), append(s.columns, c)
	}
	s.width++
	return c.slot
}

func (s *scope) putOnce(name string) (slot int, err error) {
	if _, ok := s.byName[name]; ok {
		return 0, fmt.Errorf("Property `%s` specified more than once", expression.Shown(name))
	}
	return s.put(name, nil), nil
}

type compiler struct {
	*Pipeline
	stage *stage
}

// Compile resolves the property names in the steps against the input, and returns the executable pipeline.
func (s *Steps) Compile(in Input) (*Pipeline, error) {
	r := in.Request
	if r != nil {
		in.Given = slices.Clone(r.Distances)
		if r.WithScores {
			in.Given = append(in.Given, "__score")
		}
	}

	c := &compiler{Pipeline: &Pipeline{input: in, onlyCounts: s.onlyCounts}}
	c.beginStage(&scope{byName: map[string]int{}})
	for i, name := range in.Given {
		if in.HidesScore && i == len(in.Given)-1 {
			// The score gets a slot in the row, but no name by which a step could refer to it.
			c.stage.scope.width++
		} else {
			c.stage.scope.put(name, nil)
		}
	}

	if r != nil {
		if k, ok := r.Nearest(); ok {
			c.endWith(&sorting{count: rowCount(k), setsTotal: true})
		} else if r.NormalizesScores() {
			c.endWith(&sorting{count: allRows})
		}
		c.stage.normalizes = r.NormalizesScores()
	}

	for _, step := range s.list {
		if err := step.compile(c); err != nil {
			return nil, err
		}
	}
	if len(c.stages) == 1 {
		c.endWith(&sorting{count: allRows})
	}

	for _, f := range c.fields {
		if f.need == late {
			c.lateInputs = append(c.lateInputs, f)
		}
	}
	c.chooseOutput()

	// Early fields are loaded for every match. The origins after storedText need the document instead of the index.
	c.opensDocuments = slices.ContainsFunc(c.fields, func(f *field) bool {
		return f.need == early && f.origin > storedText
	})
	// If the hash is opened anyway, reading a number from it is faster than from the index.
	for _, f := range c.fields {
		if c.opensDocuments && f.origin == storedNumber && !in.Definition.JSON {
			f.origin = hashNumber
			f.name = []byte(f.attribute.Path)
		}
	}
	return c.Pipeline, nil
}

func (c *compiler) beginStage(s *scope) {
	c.stage = &stage{scope: s}
	c.stages = append(c.stages, c.stage)
}

func (c *compiler) endWith(s *sorting) {
	c.stage.sorting = s
	c.beginStage(c.stage.scope)
}

// chooseOutput selects the columns of the reply. Like FT.SEARCH, it omits the index's language, score and payload
// fields.
func (c *compiler) chooseOutput() {
	if c.input.Form.NoContent {
		c.all = nil
		return
	}
	d := c.input.Definition
	// Marking the omitted fields as already shown keeps them out. A computed column, which has no field, is exempt.
	c.shown = map[string]bool{d.LanguageField: true, d.ScoreField: true, d.PayloadField: true}
	delete(c.shown, "")
	for _, col := range c.stage.scope.columns {
		if !c.shown[col.name] || col.field == nil {
			c.output = append(c.output, col)
			c.shown[col.name] = true
			c.use(col.field)
		}
	}
	// c.all is the column of LOAD *, which does not survive a GROUPBY.
	if c.isGrouped {
		c.all = nil
	}
	c.use(c.all)
}

// use marks f to be loaded: for every document if the first stage is being compiled, and otherwise only for surviving
// rows. A nil f is ignored.
func (c *compiler) use(f *field) {
	if f != nil && f.need == unused {
		f.need = late
		if len(c.stages) == 1 {
			f.need = early
		}
	}
}

// resolve returns the row slot of the named property, or false if the property is unavailable. A SORTABLE field is
// loaded implicitly, without LOAD. If mayLoad is true, so is any other field of the schema.
func (c *compiler) resolve(name string, mayLoad bool) (slot int, ok bool) {
	s, d := c.stage.scope, c.input.Definition
	if _, ok := s.byName[name]; !ok {
		switch f := d.Field(name); {
		case c.isGrouped:
			return 0, false
		case c.all != nil && !d.JSON:
			// After LOAD *, every field of a hash is available, even outside the schema.
			c.addField(name, name, false)
		case f == nil || !f.Sortable && !mayLoad:
			return 0, false
		default:
			c.addField(name, name, f.Sortable)
		}
	}
	col := s.columns[s.byName[name]]
	c.use(col.field)
	return col.slot, true
}

func (c *compiler) addField(name, path string, isSortValue bool) {
	f := newField(c.input, path, isSortValue)
	f.slot = c.stage.scope.put(name, f)
	c.fields = append(c.fields, f)
}

// compile adds the columns of LOAD *, or of a list of the form "path [AS name] ...".
func (l *loadStep) compile(c *compiler) error {
	s := c.stage.scope
	if c.isGrouped {
		return errors.New("LOAD cannot be applied after projectors or reducers")
	}

	if l.isAll && c.all == nil {
		c.all = &field{origin: wholeDocument, slot: s.width}
		c.fields = append(c.fields, c.all)
		s.width++
	}

	for rest := l.names; len(rest) > 0; {
		path := strings.TrimPrefix(rest[0], "@")
		name := path
		if rest = rest[1:]; len(rest) > 0 && strings.EqualFold(rest[0], "AS") {
			if len(rest) == 1 {
				return errors.New("LOAD path AS name - must be accompanied with NAME")
			}
			if name, rest = rest[1], rest[2:]; strings.EqualFold(name, "AS") {
				return errors.New("Alias for LOAD cannot be `AS`")
			}
		}

		// An existing column stays, unless it holds only the index's sort value of an implicitly loaded field.
		if i, ok := s.byName[name]; !ok || s.columns[i].field != nil && s.columns[i].field.isSortValue {
			c.addField(name, path, false)
		}
	}
	return nil
}

// compile adds the expression of an APPLY or a FILTER to the current stage. A FILTER stores no result, so its slot is
// negative.
func (a *applyStep) compile(c *compiler) error {
	node, err := expression.Parse(a.text, expression.InQuery)
	if err != nil {
		return err
	}
	err = node.Bind(func(name string) (int, error) {
		if slot, ok := c.resolve(name, false); ok {
			return slot, nil
		}
		return 0, fmt.Errorf("Property `%s` not loaded nor in pipeline", expression.Shown(name))
	})
	e := evaluation{node: node, slot: -1}
	if !a.isFilter {
		e.slot = c.stage.scope.put(a.alias, nil)
	}
	passes, multiplies := node.Cost()
	c.passes, c.multiplies = c.passes+passes, c.multiplies || multiplies
	c.stage.expressions = append(c.stage.expressions, e)
	return err
}

// allRows is the row count that means "no limit". It is more rows than memory can hold.
const allRows = 1 << 29

func rowCount(n int64) int { return int(min(n, allRows)) }

// compile ends the current stage with a SORTBY, a LIMIT, or both. A SORTBY without a count keeps sortedRows rows.
func (a *arrangeStep) compile(c *compiler) error {
	s := &sorting{offset: rowCount(a.offset), count: allRows}
	if a.hasCount {
		s.count = rowCount(a.count)
	} else if a.names != nil {
		s.count = sortedRows
	}
	for i, name := range a.names {
		slot, ok := c.resolve(name, true)
		if !ok {
			return fmt.Errorf("Property `%s` not loaded nor in schema", expression.Shown(name))
		}
		s.keys = append(s.keys, sortKey{slot, a.descending[i]})
	}
	c.endWith(s)
	return nil
}

// compile ends the current stage with a GROUPBY. The next stage sees only the grouped properties and the results of the
// reducers.
func (g *groupStep) compile(c *compiler) error {
	next := &scope{byName: map[string]int{}}
	plan := &grouping{next: next}
	for _, name := range g.properties {
		slot, ok := c.resolve(name, true)
		if !ok {
			return fmt.Errorf("No such property `%s`", expression.Shown(name))
		}
		if _, err := next.putOnce(name); err != nil {
			return err
		}
		plan.slots = append(plan.slots, slot)
	}

	for _, clause := range g.reducers {
		r, err := c.newReducer(clause)
		if err == nil {
			_, err = next.putOnce(clause.alias)
		}
		if err != nil {
			return err
		}
		plan.reducers = append(plan.reducers, r)
	}

	c.multiplies = c.multiplies || c.isGrouped // A second GROUPBY can create one group per item of a list.
	c.stage.grouping, c.isGrouped = plan, true
	c.beginStage(next)
	return nil
}

// Price estimates the work, in the steps of core.Call.Charge, of running the pipeline over the given number of rows.
// documentBytes is the total size of their documents and keys.
func (p *Pipeline) Price(rows, documentBytes int) int {
	const elementBytes = 32
	passes := p.passes
	for _, s := range p.stages {
		passes += 4 + s.scope.width
	}
	for _, c := range p.output {
		passes += len(c.name) / elementBytes
	}
	elements := rows + documentBytes/elementBytes
	if p.multiplies && rows > 0 || elements > math.MaxInt32/passes {
		return math.MaxInt32
	}
	return elements * passes
}
