package backup

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// A log file has a header and then entries, all numbers little-endian:
//
//	header  magic 8, version u32
//	entry   length u32, crc u32, the entry as raft's protobuf
//
// A node replies to RAFT BACKUP LOG with such entries, without the header.
const (
	logMagic      = "FOXTLLOG"
	logVersion    = 1
	logHeader     = 12
	entryHeader   = 8
	entryBytesMax = 1<<30 + 1<<10 // the size of the largest entry that a node's log can hold
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendLogHeader(b []byte) []byte {
	return binary.LittleEndian.AppendUint32(append(b, logMagic...), logVersion)
}

// AppendEntries appends ents to b in the format of backup log files, each entry with its length and checksum.
func AppendEntries(b []byte, ents []*pb.Entry) ([]byte, error) {
	size := 0
	for _, e := range ents {
		size += entryHeader + proto.Size(e)
	}
	b = slices.Grow(b, size)

	for _, e := range ents {
		at := len(b)
		// The header is filled in below: length 4 | CRC-32C of the encoded entry 4.
		b = append(b, make([]byte, entryHeader)...)
		var err error
		if b, err = (proto.MarshalOptions{}).MarshalAppend(b, e); err != nil {
			return nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
		}
		data := b[at+entryHeader:]
		binary.LittleEndian.PutUint32(b[at:], uint32(len(data)))
		binary.LittleEndian.PutUint32(b[at+4:], crc32.Checksum(data, castagnoli))
	}
	return b, nil
}

// entryReader reads entries, and checks that each follows the one before.
type entryReader struct {
	from     *bufio.Reader
	name     string // the file name for error messages
	off      int64
	lastRead wal.End // the position of the last entry read; if zero, any index may come next
}

func (r *entryReader) damage(reason string) error {
	return &wal.DamageError{File: r.name, Offset: r.off, Reason: reason}
}

// next returns the next entry, or io.EOF.
func (r *entryReader) next() (*pb.Entry, error) {
	// The header's layout, with sizes in bytes, is: length 4 | CRC-32C of the encoded entry 4.
	var h [entryHeader]byte
	if n, err := io.ReadFull(r.from, h[:]); err == io.EOF {
		return nil, io.EOF
	} else if errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, r.damage(fmt.Sprintf("the file ends %d bytes into an entry", n))
	} else if err != nil {
		return nil, err
	}

	size := binary.LittleEndian.Uint32(h[:])
	if size > entryBytesMax {
		return nil, r.damage("an entry has an impossible length")
	}

	var data bytes.Buffer
	data.Grow(int(min(size, 1<<20))) // the length may be damaged
	if _, err := io.CopyN(&data, r.from, int64(size)); err == io.EOF {
		return nil, r.damage("the file ends in the middle of an entry")
	} else if err != nil {
		return nil, err
	}
	if crc32.Checksum(data.Bytes(), castagnoli) != binary.LittleEndian.Uint32(h[4:]) {
		return nil, r.damage("the checksum of an entry does not match")
	}

	e := &pb.Entry{}
	if err := proto.Unmarshal(data.Bytes(), e); err != nil {
		return nil, r.damage(err.Error())
	}

	isOutOfSequence := r.lastRead.Index != 0 && e.GetIndex() != r.lastRead.Index+1
	if isOutOfSequence || e.GetTerm() < r.lastRead.Term {
		return nil, r.damage(fmt.Sprintf("entry %d of term %d follows entry %d of term %d",
			e.GetIndex(), e.GetTerm(), r.lastRead.Index, r.lastRead.Term))
	}

	r.lastRead = wal.End{Term: e.GetTerm(), Index: e.GetIndex()}
	r.off += entryHeader + int64(size)
	return e, nil
}

// readLog reads and verifies the backup log file f, and calls the callback for every entry. It stops at the callback's
// first error.
func readLog(ctx context.Context, from Store, f *file, each func(*pb.Entry) error) error {
	in, err := from.Open(ctx, f.Name)
	if err != nil {
		return err
	}
	defer in.Close()

	bufferBytes := int(min(f.Size, 256<<10)) // A small file gets a small buffer, as there can be very many.
	r := entryReader{from: bufio.NewReaderSize(in, bufferBytes), name: f.Name, lastRead: f.before}
	if err := r.readHeader(); err != nil {
		return err
	}

	for {
		e, err := r.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if err := each(e); err != nil {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	if r.lastRead != f.last {
		return r.damage(fmt.Sprintf("the log ends at entry %d, and its name says %d", r.lastRead.Index, f.last.Index))
	}
	return nil
}

// readHeader reads and checks the header of a log file. Its layout, with sizes in bytes, is: magic 8 | version 4.
func (r *entryReader) readHeader() error {
	h := make([]byte, logHeader)
	_, err := io.ReadFull(r.from, h)
	isShort := err == io.EOF || errors.Is(err, io.ErrUnexpectedEOF)
	if err != nil && !isShort {
		return err
	}
	if isShort || string(h[:8]) != logMagic {
		return r.damage("no header of a log")
	}
	if v := binary.LittleEndian.Uint32(h[8:]); v != logVersion {
		return &wal.VersionError{File: r.name, Got: v, Want: logVersion}
	}
	r.off = logHeader
	return nil
}
