// Package requirepass decides whether the requirepass directive of a starting node changes the password of the user
// default.
//
// The Raft log is the only source of users, so a node can only propose its directive. The proposal is judged when it is
// applied, because the node's view of the users may be outdated. The judgement needs a History of the passwords, which
// is replicated state from feature level 6 on. Package resp/internal/startup decides what a node proposes.
//
// Passwords appear here as their hashes. The empty string stands for "no password is needed", and is treated like one
// more password that the user can have.
package requirepass

import (
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Condition says in which cases a node's proposed requirepass value takes effect. The values are stored in the Raft
// log.
type Condition string

// The conditions of proposals.
const (
	// IfUnset applies only while the log has no user default, which is the case in a new or upgraded cluster.
	IfUnset Condition = "unset"
	// IfNew applies unless the password is current or stale. See History.Accepts.
	IfNew Condition = "new"
	// Always is for a restored cluster, and for a single node that follows its configuration.
	Always Condition = "always"
)

// Proposal is a node's request to make its requirepass value the only password of the ACL user "default".
type Proposal struct {
	Node      string // the ID of the proposing node
	Hash      string // Hash is the password's hash, or empty to remove the password.
	Condition Condition
	// Since is the revision of the ACL users at which the node proposed its previous requirepass value.
	Since uint64
}

// Words encodes p as the arguments that are written to the Raft log.
func Words(p Proposal) []string {
	return []string{p.Node, p.Hash, string(p.Condition), strconv.FormatUint(p.Since, 10)}
}

// Parse reads the result of Words, and reports whether the words are valid.
func Parse(words []string) (p Proposal, ok bool) {
	if len(words) != 4 {
		return p, false
	}
	since, err := strconv.ParseUint(words[3], 10, 64)
	p = Proposal{Node: words[0], Hash: words[1], Condition: Condition(words[2]), Since: since}
	return p, err == nil && slices.Contains([]Condition{IfUnset, IfNew, Always}, p.Condition)
}

// formerMax is the number of former passwords that a History keeps. It bounds the work of each change. The engine
// remembers older revoked passwords in its history of the lines.
const formerMax = 256

// former is a password that the user default no longer has.
type former struct {
	hash    string
	until   uint64 // the revision of the users that removed the password
	revoked bool   // revoked is true if a command, rather than a node's requirepass, removed the password.
}

// History says where the passwords of the user default came from. A copy of a History is not affected by later changes
// of the original, so a snapshot can keep one.
type History struct {
	// Source is the node whose proposal set the current password. It is empty if a command has set the password.
	Source string
	// OnlyProposals is true if the users were changed by proposals, and by nothing else. An aclfile still applies then.
	OnlyProposals bool

	former []former // the oldest first
}

// Accepts reports whether a proposal changes the passwords. current are the passwords of the user default, and isSet is
// false if the log has no such user.
//
// A password is stale, and IfNew refuses it, in two cases. If the user has lost the password since the node's previous
// value, the node's file merely lags behind a rotation. If a command has revoked the password, no file may revive it.
// An older password that a proposal has replaced is accepted, so that a change of configuration can be rolled back.
func (h *History) Accepts(p Proposal, current []string, isSet bool) bool {
	switch p.Condition {
	case IfUnset:
		return !isSet && p.Hash != ""
	case IfNew:
		isStale := func(f former) bool {
			lagsBehind := f.until > p.Since
			isRevoked := f.revoked && f.hash != ""
			return f.hash == p.Hash && (lagsBehind || isRevoked)
		}
		return !slices.Contains(current, p.Hash) && !slices.ContainsFunc(h.former, isStale)
	}

	changesSource := p.Hash != "" && h.Source != p.Node
	return !slices.Equal(current, []string{p.Hash}) || changesSource
}

// IsRevoked reports whether a command has removed a former password. isKnown is false if the History lacks that
// password.
func (h *History) IsRevoked(hash string) (isRevoked, isKnown bool) {
	i := slices.IndexFunc(h.former, func(f former) bool { return f.hash == hash })
	return i >= 0 && h.former[i].revoked && hash != "", i >= 0
}

// Record notes that a revision of the users has changed the passwords from before to after. source is the node whose
// proposal was applied, or empty for a command.
func (h *History) Record(before, after []string, revision uint64, source string) {
	if source == "" && slices.Equal(before, after) {
		return
	}
	h.Source = source

	involved := map[string]bool{} // true: the user has the password now
	for _, hash := range before {
		involved[hash] = false
	}
	for _, hash := range after {
		involved[hash] = true
	}

	// h.former lists past passwords, oldest first. Current passwords leave the list, and the passwords that were just
	// removed go to its end.
	list := slices.DeleteFunc(slices.Clone(h.former), func(f former) bool { _, is := involved[f.hash]; return is })
	for _, hash := range before {
		if !involved[hash] {
			list = append(list, former{hash: hash, until: revision, revoked: source == ""})
		}
	}
	h.former = slices.Clone(list[max(0, len(list)-formerMax):])
}

// IsEmpty reports whether nothing was recorded.
func (h *History) IsEmpty() bool { return h.Source == "" && !h.OnlyProposals && len(h.former) == 0 }

// version is the format version, which is the first byte of an encoded History. The enclosing snapshot block provides
// the checksum.
//
//	history = version source only-proposals n (hash until revoked){n}
const version = 1

// Encode returns the History as a snapshot holds it.
func (h *History) Encode() []byte {
	b := appendBool(appendText([]byte{version}, h.Source), h.OnlyProposals)
	b = binary.AppendUvarint(b, uint64(len(h.former)))
	for _, f := range h.former {
		b = appendBool(binary.AppendUvarint(appendText(b, f.hash), f.until), f.revoked)
	}
	return b
}

// Decode reads the result of Encode, and reports whether the data is valid and has a known version.
func Decode(data []byte) (h History, ok bool) {
	r := binread.Reader{Rest: data}
	if r.Byte() != version {
		return h, false
	}
	h.Source, h.OnlyProposals = r.Text(), r.Byte() != 0
	for n := r.Count(1); n > 0 && !r.Failed; n-- {
		h.former = append(h.former, former{hash: r.Text(), until: r.Uvarint(), revoked: r.Byte() != 0})
	}
	return h, !r.Failed && len(r.Rest) == 0
}

func appendText(b []byte, text string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

func appendBool(b []byte, is bool) []byte {
	if is {
		return append(b, 1)
	}
	return append(b, 0)
}
