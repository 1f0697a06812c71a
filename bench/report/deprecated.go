package report

// Rows returns the rows that were added so far.
//
// Deprecated: Use the rows that were passed to [Book.Row].
func (b *Book) Rows() []Row { return b.rows }
