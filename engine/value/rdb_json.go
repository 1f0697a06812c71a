package value

import (
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/jsondoc"
	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
	"github.com/laurocaetano/foxtail/engine/internal/suggest"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// These opcodes tag the fields of a module value in RDB, such as a JSON document. The value consists of the module
// type ID, then numbers and strings that each follow their opcode, and finally moduleEnd.
const (
	moduleEnd      = 0
	moduleSigned   = 1
	moduleUnsigned = 2
	moduleFloat    = 3
	moduleDouble   = 4
	moduleString   = 5
)

// These are the names under which Redis modules register their data types.
const (
	moduleJSON    = "ReJSON-RL"
	moduleIndexes = "ft_index0" // the search module, which stores index definitions before the keys of a file
)

// These are the RDB encoding versions of RedisJSON. Foxtail writes jsonAsText, which all versions since RedisJSON 2.0
// read.
const (
	jsonAsTextAndIndex = 2 // early RedisJSON 2.0: two strings that name an index may follow the text
	jsonAsText         = 3
	jsonAsCBOR         = 4 // since Redis 8.8
)

// missingModule returns a description of a module value's type if the type or its encoding is unsupported, and "" if
// the value can be read. p must start with the module type ID.
func missingModule(p []byte) string {
	d := rdbReader{decoder: decoderIn(p)}
	switch name, encoding := rdbmodule.Split(d.number()); {
	case name == moduleJSON && encoding >= jsonAsTextAndIndex && encoding <= jsonAsCBOR:
		return ""
	case name == moduleJSON:
		return fmt.Sprintf("JSON documents of encoding %d", encoding)
	case name == moduleVectorSet && encoding == 0:
		return ""
	case name == moduleVectorSet:
		return fmt.Sprintf("vector sets of encoding %d", encoding)
	case name == moduleBloom && encoding <= bloomWithExpansion,
		name == suggest.TypeName && encoding <= suggest.RDBEncodingMax:
		return ""
	case name == moduleBloom:
		return fmt.Sprintf("Bloom filters of encoding %d", encoding)
	case rdbmodule.Unsupported[name] != "":
		return rdbmodule.Unsupported[name]
	}
	return "modules"
}

// IsJSONRDB reports whether a value from OpenRDB is a JSON document, in any encoding.
func IsJSONRDB(p []byte) bool { return rdbmodule.TypeOf(p) == moduleJSON }

// module decodes a value of a Redis module type: a vector set, suggestion dictionary, Bloom filter or JSON document.
func (d *rdbReader) module(config *Config, textBytesMax int64) (v Stored, ok bool) {
	ahead := *d
	switch name, _ := rdbmodule.Split(ahead.number()); name {
	case moduleVectorSet:
		return d.vectorSet(config)
	case suggest.TypeName:
		return d.suggestions()
	case moduleBloom:
		return d.bloomFilter()
	}
	return d.document(textBytesMax)
}

func appendRDBJSON(dst []byte, rec keyspace.Record, out rdbOutput) []byte {
	dst = rdbmodule.AppendStart(dst, moduleJSON, jsonAsText)
	dst = append(dst, moduleString)
	doc := ReadJSON(rec)
	if out.flush != nil && doc.Size() > pieceBytes {
		if size := encodedSize(doc.AppendTextPieces); size > lzfMax {
			return append(doc.AppendTextPieces(appendRDBLen(dst, size), out.flush), moduleEnd)
		}
	}
	return append(out.raw(dst, documentText(doc, out.RDBWork)), moduleEnd)
}

func documentText(doc jsondoc.Value, work RDBWork) []byte {
	if work != nil {
		pause := func(steps int) { work(steps / jsonStepsPerStep) }
		p := jsondoc.Printer{Budget: &jsondoc.Budget{Limit: math.MaxInt, Pause: pause}}
		p.Value(doc)
		if p.Err == nil { // else the text is longer than a Printer with a budget allows
			return p.Text
		}
	}
	return doc.AppendText(nil)
}

// documentBytesPerText is the memory reserved per byte of JSON text during parsing. It covers both the packed document
// and the tree built from it.
const documentBytesPerText = 3

// document decodes a RedisJSON module value. It fails for other module types, and if the JSON text is longer than
// textBytesMax.
func (d *rdbReader) document(textBytesMax int64) (v Stored, ok bool) {
	name, encoding := rdbmodule.Split(d.number())
	if name != moduleJSON {
		return v, false
	}

	text := d.moduleString()
	switch encoding {
	case jsonAsText:
	case jsonAsTextAndIndex:
		d.expect(moduleUnsigned)
		if d.number() > 0 {
			d.moduleString()
			d.moduleString()
		}
	case jsonAsCBOR:
		if text, ok = d.textOfCBOR(text, textBytesMax); !ok {
			return v, false
		}
	default:
		return v, false
	}
	d.expect(moduleEnd)

	if d.Failed || int64(len(text)) > textBytesMax || !d.reserve(documentBytesPerText*len(text)) {
		return v, false
	}

	parser := jsondoc.Parser{Pause: func(steps int) { d.did(steps / jsonStepsPerStep) }}
	parser.PacksFloats = d.meter.PacksFloats
	doc, err := parser.Parse(text)
	if err != nil {
		return v, false
	}
	return StoredJSON(doc), true
}

func (d *rdbReader) moduleString() []byte {
	d.expect(moduleString)
	return d.string()
}

func (d *rdbReader) expect(number uint64) {
	if d.number() != number {
		d.Fail()
	}
}

// skipModule skips the tagged fields of a module value, up to and including the end marker.
func (f *RDBFile) skipModule() {
	for !f.d.Failed {
		switch f.d.number() {
		case moduleEnd:
			return
		case moduleSigned, moduleUnsigned:
			f.d.number()
		case moduleFloat:
			f.d.Take(4)
		case moduleDouble:
			f.d.Take(8)
		case moduleString:
			f.text()
		default:
			f.d.Fail()
		}
	}
}

// skipModuleData skips a record of global module data. For the search module, it counts the skipped index definitions
// so that Unread can report them.
func (f *RDBFile) skipModuleData() {
	name, _ := rdbmodule.Split(f.d.number())
	f.d.number() // the kind of the next number
	f.d.number() // whether it stands before or after the keys
	if ahead := f.d; name == moduleIndexes && ahead.number() == moduleUnsigned {
		f.indexes += ahead.number()
	}
	f.skipModule()
}

// Unread returns a warning about the search index definitions that have been skipped so far, or "" if there were none.
func (f *RDBFile) Unread() string {
	if f.indexes == 0 {
		return ""
	}
	return fmt.Sprintf("the definitions of search indexes (%d) were not read: make them again by FT.CREATE, "+
		"or take them from the running server by foxtail import --indexes-only redis://HOST:PORT", f.indexes)
}
