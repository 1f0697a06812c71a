package core

import (
	linked "container/list"
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/lua"
)

// A snapshot stores the cached scripts and the function libraries in one block after the databases. The block is
// omitted if it would be empty. In its layout, x{n} means n repetitions of x:
//
//	scripts   = version nloaded body{nloaded} neval body{neval} nlib library{nlib}
//	library   = name code nfunction function{nfunction}
//	function  = name described description nflag flag{nflag}
//
// The scripts from SCRIPT LOAD come first. The scripts cached by EVAL follow, the most recently used first. Each
// string is encoded as its length followed by its bytes.
const (
	blockScripts = 7

	scriptsVersion = 1
)

// snapshotScripts holds the cached scripts and function libraries of a Snapshot. They are immutable, so the snapshot
// shares them with the engine.
type snapshotScripts struct {
	loaded, evals []*storedScript
	libraries     []*library
}

func (s *scriptStore) snapshot() (out snapshotScripts) {
	collect := func(l *linked.List) (list []*storedScript) {
		for el := l.Front(); el != nil; el = el.Next() {
			list = append(list, el.Value.(*storedScript))
		}
		return list
	}
	out.loaded = collect(s.loaded)
	out.evals = collect(s.evals)
	out.libraries = s.sorted()
	return out
}

func appendText(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func (s *snapshotScripts) write(b *blockWriter) {
	if len(s.loaded)+len(s.evals)+len(s.libraries) > 0 {
		b.longBlock(blockScripts, s.encode)
	}
}

func (s *snapshotScripts) encode(dst []byte, flush func([]byte) []byte) []byte {
	dst = append(dst, scriptsVersion)
	for _, list := range [][]*storedScript{s.loaded, s.evals} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, sc := range list {
			dst = appendTextPieces(dst, sc.body, flush)
		}
	}
	dst = binary.AppendUvarint(dst, uint64(len(s.libraries)))
	for _, l := range s.libraries {
		dst = appendTextPieces(appendText(dst, l.name), l.code, flush)
		dst = binary.AppendUvarint(dst, uint64(len(l.functions)))
		for _, f := range l.functions {
			described := uint64(0)
			if f.Described {
				described = 1
			}
			dst = binary.AppendUvarint(appendText(dst, f.Name), described)
			dst = binary.AppendUvarint(appendText(dst, f.Description), uint64(len(f.Flags)))
			for _, flag := range f.Flags {
				dst = appendText(dst, flag)
			}
		}
	}
	return dst
}

// restore loads scripts and function libraries from a snapshot if the current block is blockScripts.
func (s *scriptStore) restore(b *blockReader) {
	if b.err != nil || b.kind != blockScripts {
		return
	}
	d := b.decoder()
	if version := d.uint(); b.err == nil && version != scriptsVersion {
		b.fail("scripts have version %d, this program reads %d", version, scriptsVersion)
	}
	text := func() string { return string(d.take(d.count())) }
	for n := d.count(); n > 0 && b.err == nil; n-- {
		body := text()
		s.load(lua.SHA1Hex(body), body)
	}
	var evals []string
	for n := d.count(); n > 0 && b.err == nil; n-- {
		evals = append(evals, text())
	}
	for i := len(evals) - 1; i >= 0; i-- {
		s.keep(lua.SHA1Hex(evals[i]), evals[i])
	}
	for n := d.count(); n > 0 && b.err == nil; n-- {
		l := &library{name: text(), code: text()}
		for n := d.count(); n > 0 && b.err == nil; n-- {
			f := lua.FunctionInfo{Name: text(), Described: d.uint() == 1, Description: text()}
			for n := d.count(); n > 0 && b.err == nil; n-- {
				f.Flags = append(f.Flags, text())
			}
			l.functions = append(l.functions, f)
		}
		s.addLibrary(l)
	}
	d.done()
	b.next()
}
