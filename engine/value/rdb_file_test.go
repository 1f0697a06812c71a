package value

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
)

// testRDBFile returns an RDB file with one record of each kind.
func testRDBFile() []byte {
	b := []byte("REDIS0011")
	text := func(s string) { b = append(append(b, byte(len(s))), s...) }
	b = append(b, rdbInfo)
	text("redis-ver")
	text("7.2.6")
	b = append(b, rdbModuleData, 9, 2, 1, 2, 7, 3, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 5)
	text("of a module")
	b = append(b, 0, rdbDB, 0, rdbSizes, 2, 1, rdbSlotInfo, 1, 2, 3, rdbUntilMs)
	b = binary.LittleEndian.AppendUint64(b, 1700000000123)
	b = append(b, rdbString)
	text("a")
	text("1")
	b = append(b, rdbUntilSeconds, 100, 0, 0, 0, rdbIdle, 5, rdbFrequency, 200, rdbHash)
	text("h")
	b = append(b, 1)
	text("f")
	text("v")
	b = append(b, rdbDB, 3, rdbModule)
	text("doc")
	b = append(b, 77, 5)
	text("{}")
	b = append(b, 0, rdbModule)
	text("vectors")
	b = binary.BigEndian.AppendUint64(append(b, rdbLen64), 0xbde72da2bb1eb401)
	b = append(b, 2, 3, 0, rdbFunction)
	text("#!lua")
	b = append(b, rdbEnd)
	return binary.LittleEndian.AppendUint64(b, rdbChecksum(b))
}

func readRDBFile(data []byte) (text string, rest []byte, err error) {
	f, err := NewRDBFile(data)
	if err != nil {
		return "", nil, err
	}
	for {
		r, err := f.Next()
		if err != nil {
			return text, f.Rest(), err
		}
		value := ""
		if r.Value != nil {
			p, version, ok := OpenRDB(r.Value, RDBVersionMax, false)
			value = fmt.Sprintf("%q %d %v", p, version, ok)
		}
		text += fmt.Sprintf("%d %s %d %s %s %s\n", r.DB, r.Key, r.UntilMs, value, r.Missing, r.Function)
	}
}

func TestRDBFile(t *testing.T) {
	text, rest, err := readRDBFile(append(testRDBFile(), "*1\r\n"...))
	want := `0 a 1700000000123 "\x00\x011" 11 true  
0 h 100000 "\x04\x01\x01f\x01v" 11 true  
3 doc 0  modules 
3 vectors 0  vector sets of encoding 1 
0  0   #!lua
`
	if err != io.EOF || string(rest) != "*1\r\n" || text != want {
		t.Errorf("got %v, rest %q,\n%s", err, rest, text)
	}
}

// A file that is truncated at any byte, or has any bit flipped, must give an error instead of a normal end of file.
func TestCorruptRDBFileIsRejected(t *testing.T) {
	whole := testRDBFile()
	for n := range whole {
		if _, _, err := readRDBFile(whole[:n]); err == nil || err == io.EOF {
			t.Errorf("the first %d bytes: %v", n, err)
		}
		for bit := range 8 {
			damaged := append([]byte(nil), whole...)
			damaged[n] ^= 1 << bit
			if _, _, err := readRDBFile(damaged); err == nil || err == io.EOF {
				t.Errorf("byte %d, bit %d: %v", n, bit, err)
			}
		}
	}
	if _, err := NewRDBFile([]byte("REDIS0000\xff")); err == nil || !strings.Contains(err.Error(), "version") {
		t.Errorf("no version: %v", err)
	}
}

// The reader parses values ahead of its consumer. With many large values, it must limit how many bytes it holds.
func TestReadAheadIsBounded(t *testing.T) {
	const size, n = parsedBytesMax / 4, 64
	b := []byte("REDIS0011")
	for range n {
		b = append(b, rdbString, 1, 'k')
		b = append(binary.BigEndian.AppendUint32(append(b, rdbLen32), size), make([]byte, size)...)
	}
	b = append(b, rdbEnd)
	f, err := NewRDBFile(binary.LittleEndian.AppendUint64(b, 0))
	if err != nil {
		t.Fatal(err)
	}
	seen := 0
	err = f.EachParsed(&Config{Limits: DefaultLimits()}, func(read func()) { go read() }, func(records []RDBRecord) error {
		seen += len(records)
		if len(records) > parsedBytesMax/size {
			t.Errorf("%d records of %d bytes at once", len(records), size)
		}
		return nil
	})
	if err != nil || seen != n {
		t.Errorf("%d records, %v", seen, err)
	}
}

func TestCompressedRDBFileIsNamed(t *testing.T) {
	for _, codec := range []string{"\x01", "\x02"} { // LZ4 and zstd
		if _, err := NewRDBFile([]byte("VCS\x01" + codec + "\x00\x01frame")); !errors.Is(err, ErrCompressedRDB) {
			t.Errorf("codec %q: got %v, want ErrCompressedRDB", codec, err)
		}
	}
}
