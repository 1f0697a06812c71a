package engine

import "github.com/laurocaetano/foxtail/engine/internal/core"

// The properties of a command, as its row in the command table states them.

// Flags are a command's properties, named as COMMAND INFO names them.
type Flags = core.Flags

// These constants are values of Flags.
const (
	Write           = core.Write
	ReadOnly        = core.ReadOnly
	DenyOOM         = core.DenyOOM
	Admin           = core.Admin
	PubSub          = core.PubSub
	NoScript        = core.NoScript
	Blocking        = core.Blocking
	Loading         = core.Loading
	Stale           = core.Stale
	Fast            = core.Fast
	NoAuth          = core.NoAuth
	NoMulti         = core.NoMulti
	MovableKeys     = core.MovableKeys
	SkipSlowlog     = core.SkipSlowlog
	AllowBusy       = core.AllowBusy
	NoAsyncLoading  = core.NoAsyncLoading
	MayReplicate    = core.MayReplicate
	NoMandatoryKeys = core.NoMandatoryKeys
	Slow            = core.Slow
	Log             = core.Log
	Cheap           = core.Cheap
	FiltersKeys     = core.FiltersKeys
)

// SessionFlags is the bit position in Flags of the first flag that package resp defines.
const SessionFlags = core.SessionFlags

// These flags are the ACL categories, such as @string and @write.
const (
	CatKeyspace    = core.CatKeyspace
	CatSortedSet   = core.CatSortedSet
	CatList        = core.CatList
	CatHash        = core.CatHash
	CatBitmap      = core.CatBitmap
	CatStream      = core.CatStream
	CatAdmin       = core.CatAdmin
	CatDangerous   = core.CatDangerous
	CatConnection  = core.CatConnection
	CatTransaction = core.CatTransaction
	CatScripting   = core.CatScripting
	CatSearch      = core.CatSearch
	CatVectorSet   = core.CatVectorSet
)

// KeyFlags say what a command does to the keys of one KeySpec.
type KeyFlags = core.KeyFlags

// These constants are values of KeyFlags.
const (
	KeyRW         = core.KeyRW
	KeyRO         = core.KeyRO
	KeyAccess     = core.KeyAccess
	KeyDelete     = core.KeyDelete
	KeyNotKey     = core.KeyNotKey
	KeyIncomplete = core.KeyIncomplete
)

// Traits are the properties of a command that Redis has no flag for.
type Traits = core.Traits

// These constants are values of Traits.
const (
	IgnoresDB     = core.IgnoresDB
	AllDBs        = core.AllDBs
	AnyShard      = core.AnyShard
	ByCursor      = core.ByCursor
	ChangesShared = core.ChangesShared
	KillsScript   = core.KillsScript
	ShowsScript   = core.ShowsScript
	Wraps         = core.Wraps
	NamesChannel  = core.NamesChannel
	NamesChannels = core.NamesChannels
	NamesPatterns = core.NamesPatterns
	UsesFieldsets = core.UsesFieldsets
	Relays        = core.Relays
)

// Join selects how the replies of two shards are merged into one reply.
type Join = core.Join

// These constants are values of Join.
const (
	JoinNone   = core.JoinNone
	JoinFirst  = core.JoinFirst
	JoinSum    = core.JoinSum
	JoinMin    = core.JoinMin
	JoinArrays = core.JoinArrays
	JoinRanges = core.JoinRanges
	JoinRelay  = core.JoinRelay
)
