package core

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
)

// loadedHit is one search result with all the data for its reply. A nil byte slice is sent as null.
type loadedHit struct {
	key              []byte
	score            float64
	payload, sortKey []byte
	content          [][]byte // alternating field names and values
}

// contentBytesMax limits the total size of the fields that one query returns. Each name and each value counts as its
// length plus contentOverhead.
const (
	contentBytesMax = 512 << 20
	contentOverhead = 24
)

var errContentTooLarge = errors.New("The result has more than 512 MiB: ask for less with LIMIT or RETURN")

// contentLoader copies the fields that a search request returns out of the matching documents.
type contentLoader struct {
	*searchRun
	request *search.Request
	fields  []returnedField // the fields of RETURN or, without RETURN, the SORTBY field if there is one

	distanceNames [][]byte // the names of the request's vector distances; nil for a distance that RETURN omits

	hit            loadedHit
	text           []byte   // buffer for formatting the current value
	copyBuffer     []byte   // the unused rest of the block from which copyText allocates copies
	namesAndValues [][]byte // the field names and values of the current hit
	resultBytes    int
	err            error // the first error, which ends the loading
}

type returnedField struct {
	search.Returned
	name, field []byte
	path        *jsondoc.Path // the parsed JSONPath; nil if there is no valid path, or if isUnparsed is set
	isUnparsed  bool
}

// countDocumentSteps counts the steps of evaluating a JSONPath. It cannot abort the query, but the next call of
// searchRun.countSteps detects an exceeded limit.
func (s *searchRun) countDocumentSteps(steps int) {
	s.steps += steps
	s.c.CountSteps(steps)
}

// parsedPathsMax limits the total length of the RETURN paths that are kept in parsed form, which takes about fifty
// bytes per byte of text. Further paths are parsed again for each hit.
const parsedPathsMax = 256 << 10

// keptHitsMax is the maximum number of search results whose content stays in memory while a reply is streamed. Later
// results are loaded again when they are sent.
const keptHitsMax = 32 << 10

// loadHits returns the hits with their content. If the reply is streamed, only the first hits are returned. The others
// are loaded just to find errors, which replace the whole reply, and reload loads such a hit again when it is sent.
func (s *searchRun) loadHits(request *search.Request, hits []search.Hit, isStreamed bool) (
	loaded []loadedHit, reload func(i int) *loadedHit, err error) {
	l := contentLoader{searchRun: s, request: request}
	if l.err = s.countSteps(len(hits)); l.err != nil {
		return nil, nil, l.err
	}
	l.chooseFields()

	keptMax := len(hits)
	if isStreamed {
		keptMax = min(keptMax, keptHitsMax)
	}
	loaded = make([]loadedHit, 0, keptMax)
	for i := 0; i < len(hits) && l.err == nil; i++ {
		l.loadHit(&hits[i])
		if i < keptMax && (!isStreamed || l.resultBytes < replies.StreamedMin) {
			loaded = append(loaded, l.hit)
		}
	}

	if len(loaded) < len(hits) {
		reloader := l
		reload = func(i int) *loadedHit {
			// Without a deadline and a sum of sizes, a hit that was loaded once cannot fail.
			reloader.deadlineMs, reloader.resultBytes = 0, 0
			reloader.loadHit(&hits[i])
			return &reloader.hit
		}
	}
	return loaded, reload, l.err
}

// chooseFields determines the fields that each hit returns, in Redis' order: vector distances, the SORTBY field, and
// then the other fields.
func (l *contentLoader) chooseFields() {
	l.distanceNames = make([][]byte, len(l.request.Distances))
	for i, name := range l.request.Distances {
		isNamed := func(r search.Returned) bool { return r.Name == name }
		l.countItem(len(l.request.Return))
		if l.request.Return == nil || slices.ContainsFunc(l.request.Return, isNamed) {
			l.distanceNames[i] = []byte(name)
		}
	}

	returned := slices.Clone(l.request.Return)
	by := l.request.SortBy
	if by != nil && l.request.Return == nil {
		returned = []search.Returned{{Name: by.Name, Path: by.Path, Field: by}}
	}
	// Move the SORTBY field to the front.
	if i := slices.IndexFunc(returned, func(r search.Returned) bool { return by != nil && r.Name == by.Name }); i > 0 {
		first := returned[i]
		returned = slices.Insert(slices.Delete(returned, i, i+1), 0, first)
	}

	pathBytes := 0
	for _, r := range returned {
		l.countItem(len(r.Name) + len(r.Path))
		f := returnedField{Returned: r, name: []byte(r.Name), field: []byte(r.Path)}
		switch {
		case l.isHidden(f.name):
			continue
		case !l.def.JSON:
			// A hash field needs no JSONPath.
		case r.Field != nil:
			f.path = l.def.paths[r.Field.PathIndex]
		case len(r.Path) > 0 && r.Path[0] == '$':
			// Only a limited total length of paths is kept in parsed form. addField parses the other paths for each
			// hit.
			pathBytes += len(r.Path)
			if pathBytes > parsedPathsMax {
				f.isUnparsed = true
			} else {
				f.path = l.parsePath(r.Path)
			}
		}
		l.fields = append(l.fields, f)
	}
}

// parsePath parses a JSONPath and counts the work. It returns nil if the path is invalid.
func (l *contentLoader) parsePath(text string) *jsondoc.Path {
	l.countItem(len(text) * BytesPerStep / 8)
	return pathOrNil(text)
}

// isHidden reports whether a document field is omitted from results, because it is the index's language, score or
// payload field, or because a vector distance has the same name.
func (l *contentLoader) isHidden(name []byte) bool {
	if slices.Contains(l.request.Distances, string(name)) {
		return true
	}
	if len(name) == 0 {
		return false
	}

	d := l.def
	return string(name) == d.LanguageField || string(name) == d.ScoreField || string(name) == d.PayloadField
}

// loadHit fills l.hit with the parts of a hit that the request asks for. An error is left in l.err.
func (l *contentLoader) loadHit(hit *search.Hit) {
	request := l.request
	l.hit = loadedHit{key: hit.Key, score: hit.Score}
	if request.WithSortKeys {
		l.hit.sortKey = l.sortKey(hit.Sort)
	}
	if request.NoContent && !request.WithPayloads {
		return
	}

	if !l.openDocument(hit.Part, hit.Key) {
		l.err = errors.New("The index has a key that is gone")
		return
	}
	if request.WithPayloads && l.def.PayloadField != "" && !l.def.JSON {
		if text, found := l.doc.field([]byte(l.def.PayloadField)); found {
			l.hit.payload = l.copyText(text)
		}
	}

	l.namesAndValues = l.namesAndValues[:0]
	if request.NoContent {
		return
	}
	for i, name := range l.distanceNames {
		if d := hit.Distances[i]; name != nil && d.IsSet {
			l.addNameAndValue(name, appendResultNumber(l.text[:0], d.Number))
		}
	}

	switch {
	case request.Return != nil:
		for i := 0; i < len(l.fields) && l.err == nil; i++ {
			l.addField(&l.fields[i])
		}
	case l.def.JSON:
		l.addSortField(hit.Sort)
		l.addMatches(jsonRoot, []jsondoc.Value{l.doc.json})
	default:
		l.addHash(hit.Sort)
	}

	if request.Marks() {
		l.highlightAndSummarize()
	}
	l.hit.content = slices.Clone(l.namesAndValues)
}

// highlightAndSummarize applies the HIGHLIGHT and SUMMARIZE options to the field values of the current search result.
func (l *contentLoader) highlightAndSummarize() {
	for i := 1; i < len(l.namesAndValues) && l.err == nil; i += 2 {
		plain := l.namesAndValues[i]
		l.namesAndValues[i], l.err = l.request.Mark(l.namesAndValues[i-1], plain, &l.doc, l.countSearchSteps)
		l.resultBytes += max(0, len(l.namesAndValues[i])-len(plain))
		// The markup may have taken the result past its size limit.
		l.countItem(0)
	}
}

var jsonRoot = []byte("$")

// sortKey formats a hit's sort value for WITHSORTKEYS: '#' followed by a number, or '$' followed by a text. It returns
// nil if the hit has no sort value.
func (l *contentLoader) sortKey(v search.SortValue) []byte {
	switch {
	case !v.IsSet:
		return nil
	case l.request.SortBy.Type == search.NumericField:
		return l.copyText(appendDigits(append(l.text[:0], '#'), v.Number, 17))
	}
	return l.copyText(append(append(l.text[:0], '$'), v.Text...))
}

// addSortField adds the SORTBY field, if any, to the current hit. A SORTABLE field gets the value v from the index
// instead of the document's value.
func (l *contentLoader) addSortField(v search.SortValue) {
	switch by := l.request.SortBy; {
	case len(l.fields) == 0:
		// There is no SORTBY field to return.
	case !by.Sortable:
		l.addField(&l.fields[0])
	case !v.IsSet:
		// The index has no value for this hit.
	case by.Type == search.NumericField:
		l.addNameAndValue(l.fields[0].name, appendResultNumber(l.text[:0], v.Number))
	default:
		l.addNameAndValue(l.fields[0].name, v.Text)
	}
}

// addHash adds all fields of a hash document to the current hit, starting with the SORTBY field.
func (l *contentLoader) addHash(sortValue search.SortValue) {
	var sortFieldName []byte
	// Without RETURN, l.fields holds only the SORTBY field, if there is one.
	if len(l.fields) > 0 {
		sortFieldName = l.fields[0].name
		if text, found := l.doc.field(sortFieldName); found {
			l.addNameAndValue(sortFieldName, text)
		} else {
			l.addSortField(sortValue)
		}
	}

	l.doc.hash.Each(func(field, v value.Element) bool {
		l.text = field.Append(l.text[:0])
		if sortFieldName != nil && string(l.text) == string(sortFieldName) || l.isHidden(l.text) {
			return true
		}
		name := l.copyText(l.text)
		if v.IsInt {
			v.Str = v.Append(l.text[:0])
		}
		l.addNameAndValue(name, v.Str)
		return l.err == nil
	})
}

// addField adds a field that RETURN requests to the current hit, if the document has the field. A field with a JSONPath
// gets the path's matches, and the pseudo-field __key gets the document's key.
func (l *contentLoader) addField(f *returnedField) {
	l.countItem(0)
	path := f.path
	if f.isUnparsed {
		path = l.parsePath(f.Path)
	}
	if path != nil {
		matches, err := l.doc.find(path)
		l.countItem(len(matches) + l.doc.json.Size()/8)
		if err != nil && l.err == nil {
			l.err = err
		}
		l.addMatches(f.name, matches)
		return
	}

	var text []byte
	found := false
	if !l.def.JSON {
		text, found = l.doc.field(f.field)
	}

	switch {
	case !found && f.Path == "__key":
		l.addNameAndValue(f.name, l.hit.key)
	case !found:
		// A missing field is left out of the hit.
	case f.Field != nil && f.Field.Type == search.NumericField:
		// An integer keeps its text. Any other number is formatted as in Redis' search results.
		if _, isInt := value.ParseInt(text); !isInt {
			if n, ok := value.ParseFloat(text); ok {
				text = appendResultNumber(l.text[:0], n)
			}
		}
		fallthrough
	default:
		l.addNameAndValue(f.name, text)
	}
}

// addMatches adds the result of a JSONPath to the current hit: the first match or, from dialect 3 on, a JSON array of
// all matches.
func (l *contentLoader) addMatches(name []byte, matches []jsondoc.Value) {
	if len(matches) == 0 || l.err != nil {
		return
	}

	first := matches[0]
	text := l.text[:0]
	switch kind := first.Kind(); {
	case l.request.Dialect >= 3:
		for i := 0; i < len(matches) && len(text) <= contentBytesMax && l.err == nil; i++ {
			l.countItem(matches[i].Size())
			text = l.appendJSONText(append(text, ','), matches[i])
		}
		text = append(text, ']')
		// The opening bracket replaces the comma before the first match.
		text[0] = '['
	case kind == jsondoc.Null:
		l.namesAndValues = append(l.namesAndValues, name, nil)
		l.resultBytes += len(name) + 2*contentOverhead
		return
	case kind == jsondoc.String:
		text = append(text, first.Str()...)
	case kind == jsondoc.Number || kind == jsondoc.Bool:
		text = appendResultNumber(text, searchValue(first).Number)
	default:
		text = l.appendJSONText(text, first)
	}

	l.text = text
	l.addNameAndValue(name, text)
}

// appendJSONText appends the JSON text of v to dst. For a large value, it reports work steps during the serialization.
func (l *contentLoader) appendJSONText(dst []byte, v jsondoc.Value) []byte {
	if v.Size() <= scratchBytesMax {
		return v.AppendText(dst)
	}
	l.countItem(v.Size())
	if l.err != nil {
		return dst
	}
	budget := jsondoc.Budget{Limit: math.MaxInt, Pause: func(steps int) {
		l.countItem(min(steps, ShortRead) / JsonStepsPerElement * BytesPerStep)
	}}
	p := jsondoc.Printer{Text: dst, Budget: &budget}
	p.Value(v)
	if p.Err != nil && l.err == nil { // the printer's size limit equals contentBytesMax
		l.err = errContentTooLarge
	}
	return p.Text
}

// addNameAndValue adds a field to the current hit. It copies text, but retains name without a copy.
func (l *contentLoader) addNameAndValue(name, text []byte) {
	l.resultBytes += len(name) + contentOverhead
	l.namesAndValues = append(l.namesAndValues, name, l.copyText(text))
}

// copyText returns a copy of text, and counts its size against the result limit. The copy is nil only after an error.
func (l *contentLoader) copyText(text []byte) []byte {
	l.resultBytes += len(text) + contentOverhead
	l.countItem(len(text))
	if l.err != nil {
		return nil
	}

	// Copies are cut from a shared block, whose unused rest is l.copyBuffer. The blocks grow with the size of the
	// result.
	if len(text) >= len(l.copyBuffer) {
		l.copyBuffer = make([]byte, max(len(text), min(4*l.resultBytes+512, scratchBytesMax)))
	}
	kept := l.copyBuffer[:len(text):len(text)]
	// A long text is copied in pieces, so that its work is counted during the copy.
	for at := 0; at < len(text); at += scratchBytesMax {
		copy(kept[at:], text[at:min(at+scratchBytesMax, len(text))])
		if at > 0 {
			l.c.CountSteps(scratchBytesMax / 512)
		}
	}
	l.copyBuffer = l.copyBuffer[len(text):]
	return kept
}

// countItem records the work for one item of the given size. It sets l.err if the query has exceeded a limit.
func (l *contentLoader) countItem(bytes int) {
	switch {
	case l.err != nil:
		// The first error is kept.
	case l.resultBytes > contentBytesMax:
		l.err = errContentTooLarge
	default:
		l.err = l.countSteps(1 + bytes/BytesPerStep)
	}
}

// appendResultNumber appends n as Redis formats a number in search results: as an integer if n is integral, and
// otherwise with 12 significant digits.
func appendResultNumber(dst []byte, n float64) []byte {
	if n == math.Trunc(n) && math.Abs(n) < 1<<63 {
		return strconv.AppendInt(dst, int64(n), 10)
	}
	return appendDigits(dst, n, 12)
}

// appendDigits appends n as C's printf does for %g with the given number of significant digits.
func appendDigits(dst []byte, n float64, digits int) []byte {
	switch {
	case math.IsInf(n, 1):
		return append(dst, "inf"...)
	case math.IsInf(n, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, n, 'g', digits, 64)
}

// writeSearchReply writes the reply of FT.SEARCH with n hits. It calls each(i) to write hit i. The parts around the
// hits differ between RESP2 and RESP3.
func writeSearchReply(r Reply, request *search.Request, total int64, n int, each func(i int)) {
	if r.Proto() == 2 {
		r.Array(1 + n*elementsPerHit(request))
		r.Int(total)
	} else {
		r.Map(5)
		r.Status("attributes")
		r.Array(0)
		r.Status("format")
		r.Status("STRING")
		r.Status("results")
		r.Array(n)
	}
	for i := range n {
		each(i)
	}
	if r.Proto() != 2 {
		r.Status("total_results")
		r.Int(total)
		r.Status("warning")
		r.Array(0)
	}
}

// elementsPerHit returns the number of array elements that one search result occupies in a RESP2 reply: the key, plus
// the score, payload, sort key and content if the request includes them.
func elementsPerHit(request *search.Request) int {
	n := 1
	for _, has := range []bool{request.WithScores, request.WithPayloads, request.WithSortKeys, !request.NoContent} {
		if has {
			n++
		}
	}
	return n
}
