package search

import (
	"fmt"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

// Synonyms is the table of synonyms of an index.
type Synonyms interface {
	// Len returns 0 if the table is empty.
	Len() int
	// EachSynonym yields the terms of each group of a word, including the word itself, until yield returns false.
	EachSynonym(word string, yield func(term string) bool)
}

// These limits bound the synonyms of all words of one query, and thus the memory that a short query can take.
const (
	maxSynonyms     = 65_536
	maxSynonymBytes = 1 << 20
)

var errTooManySynonyms = fmt.Errorf("The words of the query have more than %d synonyms, or more than %d MiB of them",
	maxSynonyms, maxSynonymBytes>>20)

// expandSynonyms replaces each word that has synonyms by a union of the word and its synonyms. Matching, scoring and
// highlighting then need no knowledge of synonyms.
func (p *requestParser) expandSynonyms() (err error) {
	if p.synonyms == nil || p.synonyms.Len() == 0 {
		return nil
	}
	// SBSTEM selects the stemmer alone, in Redis too.
	if p.options.Verbatim || p.given["EXPANDER"] == "SBSTEM" {
		return nil
	}

	count, size := 0, 0
	p.Query.Walk(func(n *query.Node) bool {
		isLiteral := n.Verbatim || n.Exact || n.Kind == query.Tag
		if err != nil || isLiteral {
			return false
		}
		if n.Kind != query.Word {
			return true
		}

		union := plainNode(query.Or)
		seen := map[string]bool{n.Text: true, "": true}
		union.Mask = n.Mask
		union.Children = []*query.Node{new(*n)}
		p.c.work.Spend(4)

		p.synonyms.EachSynonym(n.Text, func(term string) bool {
			if count, size = count+1, size+len(term); count > maxSynonyms || size > maxSynonymBytes {
				err = errTooManySynonyms
			} else if !seen[term] {
				synonym := *n
				synonym.Text, synonym.Verbatim = term, true // Redis does not stem synonyms either
				union.Children = append(union.Children, &synonym)
				seen[term] = true
			}
			p.c.work.Spend(4)
			return err == nil
		})

		if len(union.Children) > 1 {
			*n = *union
		}
		return false // the synonyms of a synonym do not match
	})
	return err
}
