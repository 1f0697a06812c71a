package value

// Config decides how new values are kept in memory. It must be the same on all
// replicas.
type Config struct {
	Limits Limits
	Seed   [4]uint64 // key of the hash function for fields and members

	// LinksFrom is the number of vectors at which a new vector set starts to build a search graph. Zero selects the
	// size at which a graph becomes worthwhile.
	LinksFrom int

	// SentSeconds and SentPerMax say for how long a stream remembers idempotency IDs, and how many per producer. They
	// are passed to Stream.SetSentWindow.
	SentSeconds, SentPerMax int
}

// Limits are Redis' directives that say when a collection is too big for a packed
// form.
type Limits struct {
	ListMaxListpackSize    int // elements, or -1 to -5 for 4 to 64 KiB
	HashMaxListpackEntries int
	HashMaxListpackValue   int
	SetMaxIntsetEntries    int
	SetMaxListpackEntries  int
	SetMaxListpackValue    int
	ZsetMaxListpackEntries int
	ZsetMaxListpackValue   int
	StreamNodeMaxBytes     int
	StreamNodeMaxEntries   int
	HllSparseMaxBytes      int
}

// DefaultLimits returns Redis' defaults.
func DefaultLimits() Limits {
	return Limits{
		ListMaxListpackSize:    -2,
		HashMaxListpackEntries: 512, HashMaxListpackValue: 64,
		SetMaxIntsetEntries: 512, SetMaxListpackEntries: 128, SetMaxListpackValue: 64,
		ZsetMaxListpackEntries: 128, ZsetMaxListpackValue: 64,
		StreamNodeMaxBytes: 4096, StreamNodeMaxEntries: 100,
		HllSparseMaxBytes: 3000,
	}
}
