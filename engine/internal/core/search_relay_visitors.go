package core

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/replies"
	"github.com/laurocaetano/foxtail/engine/search"
	searchwords "github.com/laurocaetano/foxtail/engine/search/words"
)

// This file has the per-shard steps of relayed search commands (search_relay.go). Each step merges this shard's
// results with those of the previous shards, so that the last shard replies as if it held all keys.

func visitDrop(c *Call, v *visit) bool { return c.deleteDocuments(v.def, v.numbers) }

func visitInfo(c *Call, v *visit) bool {
	var before search.Figures
	sum, ok := c.figures(v.def, v.numbers)
	if !ok || !c.readFound(v, func(d *payload) { readFigures(d, &before) }) {
		return false
	}
	sum.Join(before)
	if v.isLast {
		replyInfo(c.Reply, v.def, sum)
		return false
	}
	v.found = appendFigures(nil, &sum)
	return true
}

func appendFigures(dst []byte, f *search.Figures) []byte {
	for _, n := range f.Numbers() {
		dst = binary.AppendUvarint(dst, uint64(*n))
	}
	dst = binary.AppendUvarint(dst, uint64(len(f.FieldBytes)))
	for _, n := range f.FieldBytes {
		dst = binary.AppendUvarint(dst, uint64(n))
	}
	return appendText(appendBytes(dst, f.FailedKey), f.Failure)
}

func readFigures(d *payload, f *search.Figures) {
	for _, n := range f.Numbers() {
		*n = int64(d.uint())
	}
	for n := d.count(); n > 0 && d.b.err == nil; n-- {
		f.FieldBytes = append(f.FieldBytes, int64(d.uint()))
	}
	f.FailedKey = d.take(d.count())
	f.Failure = string(d.take(d.count()))
}

// readFound decodes the previous shards' results, if any, with the given function. If they are malformed, it replies
// with an error and returns false.
func (c *Call) readFound(v *visit, read func(d *payload)) bool {
	if len(v.found) == 0 {
		return true
	}
	d := payloadOf(v.found)
	read(d)
	d.done()
	if d.b.err != nil {
		c.Err(errRelay)
	}
	return d.b.err == nil
}

func visitTagvals(c *Call, v *visit) bool {
	tags, ok := c.tagValues(v.def, v.numbers)
	if !ok || !c.readFound(v, func(d *payload) {
		for d.more() {
			tags = append(tags, string(d.take(d.count())))
		}
	}) {
		return false
	}
	slices.Sort(tags)
	tags = slices.Compact(tags)
	if v.isLast {
		c.Set(len(tags))
		for _, tag := range tags {
			c.BulkString(tag)
		}
		return false
	}
	v.found = nil
	for _, tag := range tags {
		v.found = appendText(v.found, tag)
	}
	return true
}

// searched holds the merged FT.SEARCH results of the shards visited so far. If scores are needed, all shards are
// visited twice. The first round collects global term statistics, without which scores would depend on the placement
// of the data.
type searched struct {
	counted bool // counted is true if counts covers all shards, or is not needed.
	counts  search.Counts
	// In result, a hit from another shard has a negative Part, and its content is loaded[-1-Part].
	result search.Result
	loaded []loadedHit
	// own holds the loaded content of this shard's first hits. reload loads the content of a later hit of this shard
	// on demand (see searchRun.load).
	own    []loadedHit
	reload func(i int) *loadedHit
	taken  int // taken counts the hits of this shard that content has returned.
}

func visitSearch(c *Call, v *visit) bool {
	request := parseSearch(c, v.def)
	if request == nil {
		return false
	}
	found := searched{counted: !request.NeedsCounts()}
	if !c.readFound(v, func(d *payload) { found.read(d, request) }) {
		return false
	}
	s := beginSearch(c, v.def, v.numbers, request.Timeout)
	if s == nil {
		return false
	}
	if !found.counted {
		counts, err := s.Count(request)
		found.counts.Add(counts)
		found.counted, v.again = v.isLast, v.isLast
		return !c.failed(err) && found.passOn(c, v)
	}
	if c.failed(found.add(s, request, v.isLast)) {
		return false
	}
	if v.isLast {
		writeSearchReply(c.Reply, request, found.result.Total, len(found.result.Hits), func(i int) {
			replyHit(c.Reply, request, found.content(i))
		})
		return false
	}
	return found.passOn(c, v)
}

// add runs the search on this shard, merges its hits into f, and loads the content of the best hits. On the last
// shard, it keeps only the requested page.
func (f *searched) add(s *searchRun, request *search.Request, isLast bool) error {
	own, err := s.Search(request, &f.counts)
	if err != nil {
		return err
	}
	f.result = request.Merge(f.result, own)
	if isLast {
		f.result.Hits = request.Page(f.result.Hits)
	}
	here := slices.DeleteFunc(slices.Clone(f.result.Hits), func(h search.Hit) bool { return h.Part < 0 })
	_, isStreamed := s.c.Reply.(replies.Streamer)
	f.own, f.reload, err = s.load(request, here, isStreamed)
	return err
}

// content returns search hit i with its loaded fields. The result is valid until the next call. REQUIRES: successive
// calls pass i = 0, 1, 2 and so on.
func (f *searched) content(i int) (l *loadedHit) {
	hit := &f.result.Hits[i]
	if hit.Part < 0 {
		l = &f.loaded[-1-hit.Part]
	} else {
		f.taken++
		if f.taken <= len(f.own) {
			l = &f.own[f.taken-1]
		} else {
			l = f.reload(f.taken - 1)
		}
	}
	l.score = hit.Score
	return l
}

// passOn encodes the results for the next shard, or replies with an error and returns false if they are too large. The
// layout is: counted counts total n (key score isSet number (isSet distance){d} text payload sortKey m content{m}){n},
// where d is the number of the request's distances.
func (f *searched) passOn(c *Call, v *visit) bool {
	const chunkBytes = 256 << 10 // One growing slice would leave several times its size as garbage.
	var chunks [][]byte
	dst := appendBytes(appendBool(nil, f.counted), f.counts.Append(nil))
	room := relayRoom(c)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(f.result.Total)), uint64(len(f.result.Hits)))
	for i, hit := range f.result.Hits {
		dst = binary.AppendUvarint(appendBytes(dst, hit.Key), math.Float64bits(hit.Score))
		dst = binary.AppendUvarint(appendBool(dst, hit.Sort.IsSet), math.Float64bits(hit.Sort.Number))
		for _, d := range hit.Distances {
			dst = binary.AppendUvarint(appendBool(dst, d.IsSet), math.Float64bits(d.Number))
		}
		l := f.content(i)
		dst = appendOrNull(appendOrNull(appendBytes(dst, hit.Sort.Text), l.payload), l.sortKey)
		dst = binary.AppendUvarint(dst, uint64(len(l.content)))
		for _, text := range l.content {
			dst = appendOrNull(dst, text)
		}
		if len(dst) > room {
			c.Err(errRelayLarge)
			return false
		} else if len(dst) >= chunkBytes {
			chunks = append(chunks, slices.Clone(dst))
			room = room - len(dst)
			dst = dst[:0]
		}
	}
	v.found = slices.Concat(append(chunks, dst)...)
	return true
}

func (f *searched) read(d *payload, request *search.Request) {
	var err error
	f.counted = d.uint() != 0
	if f.counts, err = searchwords.ParseCounts(d.take(d.count())); err != nil {
		d.b.fail("%v", err)
	}
	f.result.Total = int64(d.uint())
	for n := d.count(); n > 0 && d.b.err == nil; n-- {
		hit := search.Hit{Part: -1 - len(f.loaded), Key: d.take(d.count()), Score: math.Float64frombits(d.uint())}
		hit.Sort = search.SortValue{IsSet: d.uint() != 0, Number: math.Float64frombits(d.uint())}
		for range request.Distances {
			distance := search.Distance{IsSet: d.uint() != 0, Number: math.Float64frombits(d.uint())}
			hit.Distances = append(hit.Distances, distance)
		}
		hit.Sort.Text = d.take(d.count())
		l := loadedHit{key: hit.Key, payload: d.orNull(), sortKey: d.orNull()}
		for m := d.count(); m > 0 && d.b.err == nil; m-- {
			l.content = append(l.content, d.orNull())
		}
		f.result.Hits, f.loaded = append(f.result.Hits, hit), append(f.loaded, l)
	}
}

// appendOrNull appends a byte string in an encoding that distinguishes nil from empty.
func appendOrNull(dst, text []byte) []byte {
	dst = appendBool(dst, text != nil)
	if text == nil {
		return dst
	}
	return appendBytes(dst, text)
}

func (d *payload) orNull() []byte {
	if d.uint() == 0 {
		return nil
	}
	return d.take(d.count())
}
