package wal

import (
	"encoding/binary"
	"errors"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/engine/binread"
)

var errShort = errors.New("payload is truncated")

func le64(v uint64) []byte { return binary.LittleEndian.AppendUint64(nil, v) }

// encodeConf appends the encoding of a Raft configuration to b: four lists of members (each a count, then the member
// numbers) and a byte for auto-leave. All numbers are uvarints.
func encodeConf(b []byte, cs *raftpb.ConfState) []byte {
	for _, list := range [][]uint64{cs.GetVoters(), cs.GetLearners(), cs.GetVotersOutgoing(), cs.GetLearnersNext()} {
		b = binary.AppendUvarint(b, uint64(len(list)))
		for _, v := range list {
			b = binary.AppendUvarint(b, v)
		}
	}
	if cs.GetAutoLeave() {
		return append(b, 1)
	}
	return append(b, 0)
}

// confSize returns the encoded size of a Raft configuration.
func confSize(cs *raftpb.ConfState) int { return len(encodeConf(nil, cs)) }

func decodeConf(b []byte) (*raftpb.ConfState, error) {
	d := binread.Reader{Rest: b}
	cs := &raftpb.ConfState{}
	for _, list := range []*[]uint64{&cs.Voters, &cs.Learners, &cs.VotersOutgoing, &cs.LearnersNext} {
		for n := d.Uvarint(); n > 0 && !d.Failed; n-- {
			*list = append(*list, d.Uvarint())
		}
	}
	if auto := d.Uvarint() == 1; auto {
		cs.AutoLeave = &auto
	}
	return cs, checkEnd(&d)
}

func metaOf(m *raftpb.SnapshotMetadata) snapMeta {
	return snapMeta{index: m.GetIndex(), term: m.GetTerm(), conf: encodeConf(nil, m.GetConfState())}
}

// checkEnd returns an error unless a payload was read completely.
func checkEnd(d *binread.Reader) error {
	switch {
	case d.Failed:
		return errShort
	case len(d.Rest) > 0:
		return errors.New("extra bytes after the payload")
	}
	return nil
}

// encodeCheckpoint encodes the state of all groups, without their entries, for the first record of a segment. The
// layout is the number of groups, followed by the groups in ascending order.
func (l *Log) encodeCheckpoint() []byte {
	b := binary.AppendUvarint(nil, uint64(len(l.ids)))
	for _, id := range l.ids {
		b = l.groups[id].encodeState(b)
	}
	return b
}

func (g *group) encodeState(b []byte) []byte {
	for _, v := range [...]uint64{
		uint64(g.id), g.hard.term, g.hard.vote, g.hard.commit,
		g.base, g.baseTerm, g.last, g.snap.index, g.snap.term,
	} {
		b = binary.AppendUvarint(b, v)
	}
	b = binary.AppendUvarint(b, uint64(len(g.snap.conf)))
	b = append(b, g.snap.conf...)
	b = binary.AppendUvarint(b, uint64(len(g.meta)))
	return append(b, g.meta...)
}

// decodeCheckpoint returns the groups, with none of their entries.
func decodeCheckpoint(b []byte) ([]*group, error) {
	d := binread.Reader{Rest: b}
	var list []*group
	for n := d.Uvarint(); n > 0 && !d.Failed; n-- {
		g := newGroup(uint32(d.Uvarint()))
		g.hard = hardState{term: d.Uvarint(), vote: d.Uvarint(), commit: d.Uvarint()}
		g.base, g.baseTerm, g.last = d.Uvarint(), d.Uvarint(), d.Uvarint()
		g.snap.index, g.snap.term = d.Uvarint(), d.Uvarint()
		g.snap.conf = append([]byte(nil), d.Bytes()...)
		if m := d.Bytes(); len(m) > 0 {
			g.meta = append([]byte(nil), m...)
		}

		hasInvalidRange := g.last < g.base || g.last == ^uint64(0)
		isOutOfOrder := len(list) > 0 && g.id <= list[len(list)-1].id
		if !d.Failed && (hasInvalidRange || isOutOfOrder) {
			return nil, errors.New("a group's state contradicts itself")
		}

		// g.have is the first index with a known disk location, and a checkpoint stores no locations.
		g.have = g.last + 1
		list = append(list, g)
	}
	return list, checkEnd(&d)
}

func leU64(b []byte) uint64 { return binary.LittleEndian.Uint64(b) }
