package words

import "github.com/laurocaetano/foxtail/engine/search/query"

// summary abbreviates the occurrences of a word in a document, so that most queries need not read the document's
// record. The bits below countShift mark the fields that contain the word, and the higher bits hold its count.
type summary uint32

const (
	countShift = 24
	// countMax in a summary also stands for all greater counts. The record has the exact count.
	countMax = 1<<(32-countShift) - 1
	// laterFields is the bit that the 24th and all later text fields share. The record has the exact field mask.
	laterFields = 1 << (countShift - 1)
)

func (u use) summary() summary {
	return shortMask(u.fields) | summary(min(u.count, countMax))<<countShift
}

func (s summary) count() uint32 { return uint32(s >> countShift) }

// shortMask returns the bits of a summary that stand for the fields of m.
func shortMask(m query.Mask) summary {
	short := summary(m[0] & (1<<countShift - 1))
	if m[0]>>countShift|m[1] != 0 {
		short |= laterFields
	}
	return short
}

// fieldFilter tests whether a summary has one of the fields that a query requests. If the filter neither accepts nor
// rejects a summary, the document's record decides.
type fieldFilter struct {
	possible summary // the bits that stand for at least one requested field
	certain  summary // the bits that stand only for requested fields
}

func filterOf(requested query.Mask) fieldFilter {
	short := shortMask(requested)
	if requested == query.AllFields {
		return fieldFilter{possible: short, certain: short}
	}
	return fieldFilter{possible: short, certain: short &^ laterFields}
}

func (f fieldFilter) accepts(s summary) bool { return s&f.certain != 0 }

func (f fieldFilter) rejects(s summary) bool { return s&f.possible == 0 }
