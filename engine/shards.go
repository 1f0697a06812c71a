package engine

import (
	"io"

	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// Shards, hash slots, and the state that moves between shards.

// ReadBelongings returns the packed database metadata, such as locks, that a command in the stream of a move carries.
func ReadBelongings(args [][]byte, move uint64) (packed []byte, ok bool) {
	return core.ReadBelongings(args, move)
}

// ErrSlot is for an argument that ParseSlot does not take.
const ErrSlot = core.ErrSlot

// ParseSlot reads the number of a slot.
func ParseSlot(arg []byte) (slot int, ok bool) { return core.ParseSlot(arg) }

// ScanOwn is the first cursor for a client that asks each shard for its own keys.
const ScanOwn = core.ScanOwn

// ScanPart returns the part where a scan of database 0 continues.
func ScanPart(cursor []byte) int { return core.ScanPart(cursor) }

// Holding is what a shard has of a database, or of a part of database 0.
type Holding = core.Holding

// Gathered is the state of a shard that is no longer part of a cluster.
type Gathered = core.Gathered

// Lineage is equal for all states that stem from the same first entry: it stays when a cluster is restored or
// recovered, and no other cluster has it.
type Lineage = core.Lineage

// ReadLineage reads as much of a snapshot as it takes to tell its Lineage.
func ReadLineage(r io.Reader) (Lineage, error) { return core.ReadLineage(r) }

// ReadLeft reports whether a command of the stream is the mark of a move, and returns the time there.
func ReadLeft(args [][]byte, number uint64) (unixMs int64, ok bool) {
	return core.ReadLeft(args, number)
}

// ErrElsewhere is described at core.ErrElsewhere.
const ErrElsewhere = core.ErrElsewhere

// Hop says where a relayed command goes next.
type Hop = core.Hop

// HopWord begins a reply that is a Hop: an array of this status and the fields, as three integers and a bulk string.
const HopWord = core.HopWord

// FirstHop returns where a command begins.
func FirstHop(cmd *Command) Hop { return core.FirstHop(cmd) }

// Relayed returns the command inside one with the trait Relays, and whether this is its first hop.
func Relayed(args [][]byte) (inner [][]byte, isFirst bool) { return core.Relayed(args) }

// Shared is what all shards share.
type Shared = core.Shared

// ErrShared is the reply to a change of what all shards share, on one that takes it over.
const ErrShared = core.ErrShared

// Common is another name of Shared.
type Common = core.Common

// ErrCommon is another name of ErrShared.
const ErrCommon = core.ErrCommon

// These constants are described at core.Slots.
const (
	Slots     = core.Slots
	Parts     = core.Parts
	PartsFrom = core.PartsFrom
	Numbers   = core.Numbers
)

// ErrCrossSlot is for whatever needs keys of several slots, once database 0 is cut.
const ErrCrossSlot = core.ErrCrossSlot

// SlotOf returns the slot of a key: the CRC-16 of what is between its first braces, or of all of it.
func SlotOf(key []byte) int { return core.SlotOf(key) }

// PartOf returns the number of the part with a slot.
func PartOf(slot int) int { return core.PartOf(slot) }

// SlotsOf returns the first and the last slot of a part.
func SlotsOf(part int) (first, last int) { return core.SlotsOf(part) }

// SlotFor returns the slot of all keys that a command has; -1: it has none.
func SlotFor(cmd *Command, args [][]byte) (slot int, fault Error) { return core.SlotFor(cmd, args) }
