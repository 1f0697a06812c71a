package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
)

// source is the data of one server: an RDB file, an AOF, or the files of an appendonlydir in their order.
type source []sourceFile

type sourceFile struct {
	path string
	data []byte // mapped into memory
}

func openSource(path string) (s source, err error) {
	paths := []string{path}
	if info, err := os.Stat(path); err != nil {
		return nil, err
	} else if info.IsDir() {
		if paths, err = readManifest(path); err != nil {
			return nil, err
		}
	}
	for _, p := range paths {
		data, err := mapFile(p)
		if err != nil {
			s.close()
			return nil, err
		}
		s = append(s, sourceFile{p, data})
	}
	return s, nil
}

// Newest returns which of the files of one server has its last data; "": there are none. An RDB file counts only if it
// was begun after the last write to the AOF: a server that writes both goes by the AOF.
func Newest(rdb, aofDir, aof string) (string, error) {
	var written time.Time
	newest := ""
	look := func(source, file string) {
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() && info.ModTime().After(written) {
			newest, written = source, info.ModTime()
		}
	}
	look(aof, aof)
	files, err := os.ReadDir(aofDir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return "", err
	}
	for _, f := range files {
		look(aofDir, filepath.Join(aofDir, f.Name()))
	}
	if info, err := os.Stat(rdb); err != nil || !info.Mode().IsRegular() {
		return newest, nil
	} else if newest == "" {
		return rdb, nil
	}
	data, err := mapFile(rdb)
	if err != nil {
		return "", err
	}
	defer source{{data: data}}.close()
	if value.RDBCreated(data) > written.Unix() {
		newest = rdb
	}
	return newest, nil
}

func (s source) close() {
	for _, f := range s {
		if len(f.data) > 0 {
			_ = syscall.Munmap(f.data) // it can't fail for what was mapped
		}
	}
}

func mapFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil || info.Size() == 0 {
		return nil, err
	}
	data, err := syscall.Mmap(int(f.Fd()), 0, int(info.Size()), syscall.PROT_READ, syscall.MAP_PRIVATE)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

// readManifest returns the files of an appendonlydir: first the base, then what was written after it. Each line of
// the manifest is "file NAME seq N type b", or i; those of type h are no longer needed.
func readManifest(dir string) (paths []string, err error) {
	found, err := filepath.Glob(filepath.Join(dir, "*.manifest"))
	if err != nil {
		return nil, err
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("%s is no appendonlydir: it has %d manifests, and must have one", dir, len(found))
	}
	text, err := os.ReadFile(found[0])
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) == 0 || words[0][0] == '#' {
			continue
		}
		if len(words) < 6 || words[0] != "file" || words[4] != "type" {
			return nil, fmt.Errorf("%s: can't read the line %q", found[0], strings.TrimSpace(line))
		}
		if words[5] != "h" {
			paths = append(paths, filepath.Join(dir, strings.Trim(words[1], `"`)))
		}
	}
	return paths, nil
}

// haveCommands reports whether a file is an AOF, maybe behind an RDB file, which itself ends with rdbEnd and a
// checksum.
func (s source) haveCommands() bool {
	const rdbEnd, checksum = 0xff, 8
	return slices.ContainsFunc(s, func(f sourceFile) bool {
		n := len(f.data)
		return n > 0 && (!value.IsRDBFile(f.data) || bytes.HasSuffix(f.data, []byte("\r\n")) && f.data[n-checksum-1] != rdbEnd)
	})
}

// reader gets what a source holds, in its order. Nothing refers to the file afterwards.
type reader interface {
	record(r *value.RDBRecord) error
	command(args [][]byte) error
	// progress says how much of a file was read.
	progress(done, all int)
}

// read reads everything.
func (s source) read(to reader) error {
	for i, f := range s {
		rest, err := f.data, error(nil)
		if l, ok := to.(*loader); ok && value.IsRDBFile(rest) {
			rest, err = l.loadRDB(rest)
		} else if value.IsRDBFile(rest) {
			rest, err = readRDB(rest, to)
		}
		if err == nil {
			err = readAOF(f.data, len(f.data)-len(rest), i == len(s)-1, to)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
	}
	return nil
}

// readRDB returns what follows the RDB file in data.
func readRDB(data []byte, to reader) (rest []byte, err error) {
	file, err := value.NewRDBFile(data)
	if err != nil {
		return nil, err
	}
	err = file.Each(func(r *value.RDBRecord) error {
		to.progress(len(data)-len(file.Rest()), len(data))
		return to.record(r)
	})
	return file.Rest(), err
}

// readAOF reads the commands of an AOF, which begin at an offset. isLast: the file was written to until the server
// stopped, so that its end may be missing.
func readAOF(data []byte, at int, isLast bool, to reader) error {
	for at < len(data) {
		if data[at] == '#' { // a time
			end := bytes.IndexByte(data[at:], '\n')
			if end < 0 {
				return nil
			}
			at += end + 1
			continue
		}
		args, size, err := parseCommand(data[at:])
		if isLast && err == io.ErrUnexpectedEOF {
			return nil // as after a crash
		} else if err != nil {
			return fmt.Errorf("offset %d: the file is damaged: %w", at, err)
		}
		to.progress(at, len(data))
		if err := to.command(args); err != nil {
			return fmt.Errorf("offset %d: %w", at, err)
		}
		at += size
	}
	return nil
}

// parseCommand returns the command at the beginning of data, and its size. The error is io.ErrUnexpectedEOF if its end
// is missing.
func parseCommand(data []byte) (args [][]byte, size int, err error) {
	at := 0
	number := func(kind byte) (n int) {
		line, _, whole := bytes.Cut(data[at:], []byte("\r\n"))
		if at += len(line) + 2; err != nil || !whole {
			err = cmp.Or(err, io.ErrUnexpectedEOF)
			return 0
		}
		if n, err = strconv.Atoi(string(line[1:])); err == nil && (line[0] != kind || n < 0) {
			err = errors.New("here should be a command")
		}
		return n
	}
	n := number('*')
	for i := 0; i < n && err == nil; i++ {
		switch length := number('$'); {
		case err != nil:
		case length > len(data)-at-2:
			err = io.ErrUnexpectedEOF
		default:
			args = append(args, data[at:at+length:at+length])
			at += length + 2
		}
	}
	if err == nil && n == 0 {
		err = errors.New("here should be a command")
	}
	return args, at, err
}
