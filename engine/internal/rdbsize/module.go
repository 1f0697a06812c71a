package rdbsize

import "github.com/laurocaetano/foxtail/engine/internal/rdbmodule"

// module reads the RDB value of a Bloom filter or of a JSON document in text form, and returns the memory needed to
// decode the value. Other module types make the reader fail. For JSON, the result is the memory that the decoder
// reserves for parsing, which an unusual document can exceed.
func (r *reader) module() int {
	const (
		layerBytes, pageShare = 192, 128 // The headers of a layer's pages take less than 1/pageShare of its bits.
		jsonAsText, parsing   = 3, 3     // jsonAsText is an encoding ID; parsing is the memory per byte of text.
	)
	switch name, encoding := rdbmodule.Split(r.number()); {
	case name == "MBbloom--":
		layers, bytes := r.moduleStrings()
		r.expandedMax = 0 // The bits are decompressed in small pieces.
		return layers*layerBytes + bytes + bytes/pageShare
	case name == "ReJSON-RL" && encoding == jsonAsText:
		_, bytes := r.moduleStrings()
		return parsing * bytes
	}
	r.Fail()
	return 0
}

// moduleStrings reads the rest of a module's value, and returns the number and the decoded length of its strings.
func (r *reader) moduleStrings() (count, bytes int) {
	const opEnd, opUnsigned, opDouble, opString = 0, 2, 4, 5
	for op := r.number(); op != opEnd && !r.Failed; op = r.number() {
		r.work(1)
		switch op {
		case opUnsigned:
			r.number()
		case opDouble:
			r.skip(8)
		case opString:
			count, bytes = count+1, bytes+r.text()
		default:
			r.Fail()
		}
	}
	return count, bytes
}
