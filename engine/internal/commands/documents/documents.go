package documents

import (
	"bytes"
	"errors"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/value"
)

// What the JSON. commands share. They are in the other files cmd_json*.go.
//
// For a path that begins with $, a command replies a list with a result for each match, which is null where the match
// has another type than the command needs. For a legacy path, it replies one result, or an error.

// Errors in the words of RedisJSON, some of which have no code.
const (
	errJSONType   jsondoc.Error = "Existing key has wrong Redis type"
	errJSONNoKey  jsondoc.Error = "ERR could not perform this operation on a key that doesn't exist"
	errJSONNoPath jsondoc.Error = "ERR Path does not exist"
	errJSONFormat jsondoc.Error = "ERR wrong reply format"

	errJSONNoArray  = errJSONNoPath + " or not an array"
	errJSONNoObject = errJSONNoPath + " or not an object"
	errJSONExpected = jsondoc.Error("WRONGTYPE wrong type of path value - expected ")
)

// jsonCall is a Call of a JSON. command, with memory that the next one uses again.
type jsonCall struct {
	*core.Call
	budget   jsondoc.Budget
	size     int // of arguments and documents, which gives the limit of the budget
	argBytes int
	pause    func(steps int) // onProgress
	yield    func(steps int) // onYield

	charged int  // steps of the budget that the meter has got as a price
	settled bool // the command has begun to reply or to write, so nothing is priced any more
	refused bool // the reply is -OOM
	grown   int  // bytes by which the drafts that are finished exceed their documents

	parser  jsondoc.Parser
	path    jsondoc.Path
	found   jsondoc.Finder
	editor  jsondoc.Editor
	printer jsondoc.Printer

	key     []byte
	doc     jsondoc.Value // of key
	draft   jsondoc.Doc   // a clone of doc, which takes its place when all changes have been made
	inPlace bool          // the key's own document is changed, and no draft

	draftsOnly bool // no change is made in place

	values  []jsondoc.Value // of arguments
	results []jsonResult    // by match
	order   []int
}

// jsonResult is what a command has found or made at one match.
type jsonResult struct {
	isSet    bool // false: null
	n        int
	from, to int      // in the printer's text
	number   [16]byte // packed, n bytes
}

// jsonCommand puts a row into the table. Its handler replies, or returns an error and has changed nothing.
func jsonCommand(name string, arity int, flags core.Flags, do func(*jsonCall) error,
	keys ...core.KeySpec) *core.Command {
	for i := range keys {
		if keys[i].Flags&core.KeyAccess == 0 {
			keys[i].ReadsValue = pathReadsValues
		}
	}
	row := core.Register(name, arity, flags|core.CatJSON, func(c *core.Call) {
		j := beginJSON(c)
		j.end(do(j))
	}, keys...).SinceLevel(4)
	if flags&core.Write != 0 {
		row.Multiplies(mayMatchMany)
	}
	return row
}

// mayMatchMany reports whether a path of a write may have several matches, or replicas get whole documents for it.
func mayMatchMany(c *core.Call) bool {
	for at := 2; at < len(c.Args); at += 3 {
		if bytes.ContainsAny(c.Args[at], "*,:?") || bytes.Contains(c.Args[at], []byte("..")) {
			return true
		}
		if c.Command().Keys[0].Last == 0 { // it has one key
			break
		}
	}
	return c.Command().ReplicatesValues() && c.HasReplicas()
}

// pathReadsValues reports whether the path after a key depends on the values of the document. The reply of any command
// shows whether such a path has matched, so a user could guess a value letter by letter.
func pathReadsValues(args [][]byte, key int) bool {
	return key+1 < len(args) && jsondoc.ReadsValues(args[key+1])
}

func beginJSON(c *core.Call) *jsonCall {
	j := core.FamilyBuffer[jsonCall](c, core.BufferJSON)
	if j.pause == nil {
		j.pause, j.yield = j.onProgress, j.onYield
	}
	j.Call, j.size, j.argBytes, j.parser.Floats = c, 0, 0, 0
	j.charged, j.settled, j.refused, j.grown, j.draftsOnly = 0, false, false, 0, false
	j.budget = jsondoc.Budget{Pause: j.pause, Yield: j.yield, Strict: !c.IsApplying() || c.Level() >= 5}
	j.parser.Pause = j.pause
	j.printer = jsondoc.Printer{Text: j.printer.Text, Budget: &j.budget}
	for _, arg := range c.Args {
		j.argBytes += len(arg)
	}
	j.allow(j.argBytes)
	return j
}

// allow raises the budget for so many more bytes to work on.
func (j *jsonCall) allow(bytes int) {
	j.size += bytes
	j.budget.Limit = jsondoc.StepsFor(j.size)
	if short := j.ReadBudget(); short > 0 {
		j.budget.Limit = min(j.budget.Limit, short*core.JsonStepsPerElement)
	}
}

// onProgress lets the entry be suspended, unless the key itself is being changed. It also prices the work and the
// memory so far: the steps of a budget, and the moments of this call, follow from the contents alone.
func (j *jsonCall) onProgress(steps int) {
	if j.inPlace {
		return
	}
	if !j.settled && j.ReadBudget() == 0 {
		if price := (j.budget.Spent - j.charged) / core.JsonStepsPerElement; price >= core.PriceMin {
			j.charged = j.budget.Spent
			j.Charge(price)
		}
		j.fitsSoFar()
	}
	j.onYield(steps)
}

// onYield is onProgress without any price.
func (j *jsonCall) onYield(steps int) {
	if !j.inPlace {
		j.CountSteps(steps / core.JsonStepsPerElement)
	}
}

// jsonFreeBytes is how much temporary memory a command may take without a price.
const jsonFreeBytes = 8 << 20

// fitsSoFar prices the memory of drafts, matches and text. If that does not fit, it has replied, and ends the budget.
func (j *jsonCall) fitsSoFar() bool {
	temporary := max(0, 2*len(j.printer.Text)+j.found.Bytes()-jsonFreeBytes)
	if !j.refused && !(j.Fits(j.grown+j.draftGrowth()+temporary) && j.readFits()) {
		j.refused = true
		j.budget.Stop()
	}
	return !j.refused
}

const errReplyNoRoom core.Error = "OOM The reply would take used memory far above 'maxmemory'."

// textPerStoredByte is how much text a read may make of a stored byte without a price. Packed values expand: false
// takes one byte in a document, and six in the text of an array.
const textPerStoredByte = 8

// readFits is Fits for a read outside the log. Such a read pays only for text that indentation or repeated matches
// have multiplied, so that a plain read of a document still succeeds when memory is full.
func (j *jsonCall) readFits() bool {
	temporary := 2*(len(j.printer.Text)-textPerStoredByte*j.size) - jsonFreeBytes
	if temporary <= 0 || j.IsApplying() {
		return true
	}
	room, isLimited := core.MemoryLeft(j.Call)
	if isLimited && temporary > room {
		j.Err(errReplyNoRoom)
		return false
	}
	return true
}

// draftGrowth returns by how many bytes the draft exceeds the document.
func (j *jsonCall) draftGrowth() int {
	if draft, changed := j.editor.Result(); changed && !j.inPlace {
		return draft.Memory() - j.doc.Memory()
	}
	return 0
}

func (j *jsonCall) end(err error) {
	switch {
	case j.refused:
	case j.ReadBudget() > 0 && errors.Is(err, jsondoc.ErrSteps):
		j.DeferRead()
	case err != nil:
		j.Err(core.Error(err.Error()))
	}
	j.SetSpent(min(j.budget.Spent, j.budget.Limit) + j.argBytes/64)
	j.parser.Reset()
	j.found.Reset()
	j.editor.Reset()
	clear(j.values)
	j.Call, j.key, j.doc, j.draft, j.inPlace = nil, nil, jsondoc.Value{}, jsondoc.Doc{}, false
	j.values, j.results, j.order = emptied(j.values, 1<<10), emptied(j.results, 1<<10), emptied(j.order, 1<<10)
	j.printer = jsondoc.Printer{Text: emptied(j.printer.Text, 64<<10)}
}

// emptied returns a buffer for the next command; none if it has room for more than so many elements.
func emptied[T any](s []T, most int) []T {
	if cap(s) > most {
		return nil
	}
	return s[:0]
}

// open looks up a key, and sets doc.
func (j *jsonCall) open(key []byte) (found bool, err error) {
	rec, found := j.Lookup(key)
	if j.key = key; !found {
		return false, nil
	}
	if value.TypeOf(rec) != value.TypeJSON {
		return false, errJSONType
	}
	j.doc = value.ReadJSON(rec)
	j.allow(j.doc.Size())
	return true, nil
}

// need is open for the first argument. It returns absent if there is no such key.
func (j *jsonCall) need(absent error) error {
	found, err := j.open(j.Args[1])
	if !found && err == nil {
		return absent
	}
	return err
}

// pathArg returns argument i, or the root if there is none.
func (j *jsonCall) pathArg(i int) []byte {
	if i < len(j.Args) {
		return j.Args[i]
	}
	return core.JsonDefaultPath
}

func (j *jsonCall) intArg(i int) (int64, error) {
	n, ok := value.ParseInt(j.Args[i])
	if !ok {
		return 0, jsondoc.Error("Couldn't parse as integer")
	}
	return n, nil
}

func (j *jsonCall) errArity() error {
	return jsondoc.Error(j.Command().ArityError())
}

func (j *jsonCall) parse(text []byte) (jsondoc.Value, error) {
	if !j.budget.Spend(len(text) / 16) {
		return jsondoc.Value{}, jsondoc.ErrSteps
	}
	return j.parser.Parse(text)
}

// parseAll sets values.
func (j *jsonCall) parseAll(texts [][]byte) error {
	for _, text := range texts {
		v, err := j.parse(text)
		if err != nil {
			return err
		}
		j.values = append(j.values, v)
	}
	return nil
}

func (j *jsonCall) parsePath(text []byte) error {
	if !j.budget.Spend(min(len(text), jsondoc.PathMax)) {
		return jsondoc.ErrSteps
	}
	return j.path.Parse(text)
}

// search finds the matches of a path in doc, to be read.
func (j *jsonCall) search(path []byte) error {
	err := j.evaluate(path)
	if err == nil && j.path.Computes() {
		return jsondoc.ErrComputed
	}
	return err
}

// evaluate is search for a path that may compute.
func (j *jsonCall) evaluate(path []byte) error {
	if err := j.parsePath(path); err != nil {
		return err
	}
	return j.found.Find(&j.path, j.doc, &j.budget)
}

// locate finds the matches of a path in doc, to be changed.
func (j *jsonCall) locate(path []byte) error {
	if err := j.parsePath(path); err != nil {
		return err
	}
	return j.found.Locate(&j.path, j.doc, &j.budget)
}

// inPlaceBytesMax is the most bytes of arguments for a change that is too short to be suspended.
const inPlaceBytesMax = 16 << 10

// beginEdit prepares the editor for the matches. One small change of a tree is made in place: it fails before it
// begins, or not at all. All others are made in a draft, so that they can fail or be suspended halfway.
func (j *jsonCall) beginEdit() {
	j.inPlace = !j.draftsOnly && j.doc.Packed() == nil && len(j.found.Matches) == 1 && j.argBytes <= inPlaceBytesMax
	if j.inPlace && j.found.Matches[0].Kind() == jsondoc.String { // a change copies it
		j.Charge(j.found.Matches[0].Size() / core.BytesPerStep)
	}
	j.editor.Begin(j, &j.found)
}

// Writable implements jsondoc.Holder.
func (j *jsonCall) Writable() *jsondoc.Doc {
	if j.inPlace {
		return &j.Mutate(j.key).(*value.LargeJSON).Doc
	}
	j.draft = jsondoc.NewDoc(j.doc)
	return &j.draft
}

// saveEdit stores what the editor has made, if that is a change. It fails if the result does not fit into memory.
func (j *jsonCall) saveEdit() error {
	if !j.inPlace && !j.fitsSoFar() {
		return jsondoc.ErrSteps
	}
	if v, changed := j.editor.Result(); changed && j.inPlace && v.Packed() == nil {
		j.notify()
	} else if changed {
		j.store(v)
	}
	j.inPlace, j.settled = false, true
	return nil
}

// store makes v the document of key, which keeps its deadline.
func (j *jsonCall) store(v jsondoc.Value) {
	j.settled = true
	j.Save(j.key, value.StoredJSON(v))
	j.notify()
}

// notify announces the change of key by the name of the command.
func (j *jsonCall) notify() {
	event := j.Command().Name
	if event == "json.forget" {
		event = "json.del"
	}
	j.Notify(core.NotifyModule, event, j.key)
}

// clearResults makes a null result for each match.
func (j *jsonCall) clearResults() {
	n := len(j.found.Matches)
	if n > cap(j.results) {
		j.results = make([]jsonResult, n) // unlike append, make does not write to pages that are new
		return
	}
	j.results = j.results[:n]
	clear(j.results)
}

func (r *jsonResult) set(n int) { r.isSet, r.n = true, n }

// replyInts replies the numbers of all results.
func (j *jsonCall) replyInts() {
	j.Array(len(j.results))
	for i := range j.results {
		j.CountSteps(1)
		if r := &j.results[i]; r.isSet {
			j.Int(int64(r.n))
		} else {
			j.Null()
		}
	}
}
