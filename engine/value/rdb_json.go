package value

import (
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/rdbmodule"
	"github.com/laurocaetano/foxtail/engine/internal/suggest"
	"github.com/laurocaetano/foxtail/engine/jsondoc"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Redis keeps a document as the value of a module: the number of its type, then numbers and strings, each behind its
// kind, and moduleEnd.
const (
	moduleEnd      = 0
	moduleSigned   = 1
	moduleUnsigned = 2
	moduleFloat    = 3
	moduleDouble   = 4
	moduleString   = 5
)

// The names of the types of modules that are known here.
const (
	moduleJSON    = "ReJSON-RL"
	moduleIndexes = "ft_index0" // it has no keys, but definitions before them in a file
)

// The encodings of moduleJSON. Documents are written as text, which all modules since RedisJSON 2.0 read.
const (
	jsonAsTextAndIndex = 2 // of early versions of 2.0: two names of an index may follow
	jsonAsText         = 3
	jsonAsCBOR         = 4 // since Redis 8.8
)

// missingModule returns what the values are that begin with the number of a module's type; "": they can be read.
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

// IsJSONRDB reports whether a value from OpenRDB is a document, in any encoding.
func IsJSONRDB(p []byte) bool { return rdbmodule.TypeOf(p) == moduleJSON }

// module reads the value of a module.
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
		if p.Value(doc); p.Err == nil { // else the text is longer than a Printer with a budget allows
			return p.Text
		}
	}
	return doc.AppendText(nil)
}

// documentBytesPerText bounds the memory for a byte of text while a document is parsed: the packed form, and the tree
// that is made of it.
const documentBytesPerText = 3

// document reads the value of a module, which must be a document whose text has at most so many bytes.
func (d *rdbReader) document(textBytesMax int64) (v Stored, ok bool) {
	name, encoding := rdbmodule.Split(d.number())
	if name != moduleJSON {
		return v, false
	}
	text := d.moduleString()
	switch encoding {
	case jsonAsText:
	case jsonAsTextAndIndex:
		if d.expect(moduleUnsigned); d.number() > 0 {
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
	if d.expect(moduleEnd); d.Failed || int64(len(text)) > textBytesMax || !d.reserve(documentBytesPerText*len(text)) {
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

// skipModule reads over what a module has written.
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

// skipModuleData reads over what a module keeps beside all keys. That of search begins with the number of its indexes.
func (f *RDBFile) skipModuleData() {
	name, _ := rdbmodule.Split(f.d.number())
	f.d.number() // the kind of the next number
	f.d.number() // whether it stands before or after the keys
	if ahead := f.d; name == moduleIndexes && ahead.number() == moduleUnsigned {
		f.indexes += ahead.number()
	}
	f.skipModule()
}

// Unread returns a sentence about what the file had so far beside keys, and was passed over; "": nothing of worth.
func (f *RDBFile) Unread() string {
	if f.indexes == 0 {
		return ""
	}
	return fmt.Sprintf("the definitions of search indexes (%d) were not read: make them again by FT.CREATE, "+
		"or take them from the running server by foxtail import --indexes-only redis://HOST:PORT", f.indexes)
}
