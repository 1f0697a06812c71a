package value

// Config decides how new values are kept in memory. It must be the same on all
// replicas.
type Config struct {
	Limits Limits
	Seed   [4]uint64 // for the hash of fields and members

	LinksFrom int // the size from which a new vector set gets links; 0: that from which they pay

	SentSeconds, SentPerMax int // for Stream.SetSentWindow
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
