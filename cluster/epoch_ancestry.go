package cluster

import (
	"fmt"
	"hash/crc32"
	"slices"
	"sort"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// After a recovery, the operator repeats the lost writes, and so must learn where an old log departs from the recovered
// one. The index at which the recovered log ended cannot tell: the survivor's last entries may have been replaced in
// the other logs, and an old member may have missed an earlier recovery. The name of each epoch therefore carries the
// ancestry of the recovered log. Only reports to the operator depend on it.

// termEnd is the last entry of one term in a log.
type termEnd struct {
	epoch       uint32 // the checksum of the name of the epoch in which the entry was written
	term, index uint64
}

func (e termEnd) isOfEpoch(o termEnd) bool { return e.epoch == o.epoch }
func (e termEnd) isOfTerm(o termEnd) bool  { return e.isOfEpoch(o) && e.term == o.term }

// ancestry lists the last terms of a log, and of the logs from which recoveries have derived it, oldest first.
type ancestry []termEnd

const (
	// The limits keep the names of epochs short. A handshake carries the names of all groups, and a peer refuses one
	// that exceeds helloBytesMax.
	ancestryTermsMax            = 12
	ancestryTermsOfAllGroupsMax = 96

	// ancestryMark separates the ancestry from the recovery point, after which older versions stop reading.
	ancestryMark  = " after"
	termEndFormat = "%x:%d:%d"
)

// encode returns the suffix for the name of an epoch, in a cluster with the given number of groups.
func (a ancestry) encode(groups int) string {
	terms := min(len(a), ancestryTermsMax, ancestryTermsOfAllGroupsMax/max(groups, 1))
	var b strings.Builder
	b.WriteString(ancestryMark)
	for _, end := range a[len(a)-terms:] {
		fmt.Fprintf(&b, " "+termEndFormat, end.epoch, end.term, end.index)
	}
	return b.String()
}

// ancestryOf returns the ancestry with which an epoch began. The result is empty for the epochs of older versions, and
// of shards that restarted empty.
func ancestryOf(e metadata.Epoch) (a ancestry) {
	_, list, _ := strings.Cut(e.Name, ancestryMark)
	for word := range strings.FieldsSeq(list) {
		var end termEnd
		if _, err := fmt.Sscanf(word, termEndFormat, &end.epoch, &end.term, &end.index); err != nil {
			return nil
		}
		a = append(a, end)
	}
	return a
}

// ancestry returns the ancestry of this node's log of a group, up to the entry with index last.
func (es *epochs) ancestry(g *group, last uint64) ancestry {
	epoch := es.id.Epochs[g.id]
	checksum := crc32.ChecksumIEEE([]byte(epoch.Name))
	first, _ := g.storage.FirstIndex() // it never fails
	compacted := first - 1             // the log still knows the term of this entry
	termAt := func(index uint64) uint64 {
		term, _ := g.storage.Term(index) // 0 for an entry that the log lacks
		return term
	}

	var own ancestry
	for last >= max(compacted, 1) {
		term := termAt(last)
		if term == 0 {
			break
		}
		own = append(own, termEnd{checksum, term, last})
		earlier := sort.Search(int(last-compacted), func(i int) bool { return termAt(compacted+uint64(i)) >= term })
		last = compacted + uint64(earlier) - 1
	}
	slices.Reverse(own)
	return append(ancestryOf(epoch), own...)
}

// lastCommon returns the index of the last entry that both logs have, or 0 if the ancestries do not prove where that
// entry is. Only a common term is proof: a forgotten term may have ended in entries that were never committed, or that
// were lost when the other nodes' disks were restored.
func (a ancestry) lastCommon(other ancestry) uint64 {
	for i, end := range slices.Backward(a) {
		if j := slices.IndexFunc(other, end.isOfTerm); j >= 0 {
			// One leader has written all entries of a term, so both logs are equal up to the earlier end.
			return min(end.index, other[j].index)
		}

		// If both logs have reached this epoch, they have departed in one of its forgotten terms.
		isOldestOfEpoch := i == 0 || !end.isOfEpoch(a[i-1])
		if isOldestOfEpoch && slices.ContainsFunc(other, end.isOfEpoch) {
			break
		}
	}
	return 0
}

// fork compares this node's log of a group with the log that was recovered in epoch e.
func (es *epochs) fork(g *group, e metadata.Epoch) nodestatus.Fork {
	common := es.ancestry(g, g.lastWrittenIndex()).lastCommon(ancestryOf(e))
	if common == 0 {
		return nodestatus.Fork{}
	}
	return nodestatus.Fork{Own: skipRecoveryEntry(common, es.id.Epochs[g.id]), Other: skipRecoveryEntry(common, e)}
}

// declinedFork compares this node's data with that of the recovery which the node has declined, if any.
func (es *epochs) declinedFork() nodestatus.Fork {
	data := es.groups.byID(es.groups.dataID())
	if data == nil || !es.id.hasDeclined() {
		return nodestatus.Fork{}
	}
	return es.fork(data, es.id.Declined[data.id])
}

// skipRecoveryEntry advances index to the entry that begins epoch e, if that entry comes next. The entry holds no
// write, and is in no log (advanceToRecoveryEntry).
func skipRecoveryEntry(index uint64, e metadata.Epoch) uint64 {
	if p, ok := recoveryPointOf(e); ok && p.last.index == index {
		return index + 1
	}
	return index
}
