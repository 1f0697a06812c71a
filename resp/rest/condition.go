package rest

import (
	"bytes"
	"slices"
)

// Preconditions (RFC 9110, 13). No resource has a modification date or serves ranges, so the RFC requires that
// If-Modified-Since, If-Unmodified-Since and If-Range are ignored.

const (
	errCondition fault = "ERR the key does not meet the condition"
	errTags      fault = `ERR If-Match and If-None-Match take * or a list of "TAG"`
	errNoTag     fault = "ERR this path has no ETag; use If-Match and If-None-Match with /kv/KEY"
)

// tags is the value of If-Match or If-None-Match.
type tags struct {
	present, any, malformed bool
	digests                 [][]byte // the listed tags that have the form of a value's digest
}

// parseTags parses an If-Match or If-None-Match header, which is nil if it is absent. Weak tags (W/) are ignored
// unless weak is true.
func parseTags(field []byte, weak bool) (t tags) {
	t.present = field != nil
	// The header is either * or a list such as "a", W/"b".
	items := 0
	for rest := field; ; items++ {
		if rest = bytes.TrimLeft(rest, ", \t"); len(rest) == 0 {
			break
		}
		if rest[0] == '*' && len(bytes.Trim(field, "*, \t")) == 0 {
			return tags{present: true, any: true}
		}

		tag, isWeak := bytes.CutPrefix(rest, []byte("W/"))
		tag, opens := bytes.CutPrefix(tag, []byte(`"`))
		tag, after, closes := bytes.Cut(tag, []byte(`"`))
		rest = trim(after)
		endsItem := len(rest) == 0 || rest[0] == ','
		if !opens || !closes || !endsItem {
			t.malformed = true
			return t
		}

		if isWeak && !weak {
			continue
		}
		// A tag that is not a digest is valid, but can match no value.
		if len(tag) == digestSize && len(bytes.Trim(tag, hexDigits)) == 0 {
			t.digests = append(t.digests, tag)
		}
	}

	t.malformed = t.present && items == 0
	return t
}

func (t *tags) matches(digest []byte) bool {
	for _, d := range t.digests {
		if bytes.Equal(d, digest) {
			return true
		}
	}
	return t.any
}

// conditions are the preconditions of a request.
type conditions struct{ match, noneMatch tags }

func parseConditions(match, noneMatch []byte) conditions {
	return conditions{parseTags(match, false), parseTags(noneMatch, true)}
}

func (h *head) conditions() conditions {
	return parseConditions(h.fields[fieldIfMatch], h.fields[fieldIfNoneMatch])
}

// checkCommand rejects If-Match and If-None-Match on a request outside /kv/, where there is no ETag to check. The
// exception is a GET or HEAD with tags in If-None-Match, as a cache sends it, which gets the full response.
func (h *head) checkCommand() fault {
	if !h.has(fieldIfMatch) && !h.has(fieldIfNoneMatch) {
		return ""
	}

	c := h.conditions()
	isRead := h.is("GET") || h.is("HEAD")
	if c.match.present || c.noneMatch.any || !isRead {
		return errNoTag
	}
	return ""
}

// writeCondition translates the preconditions of a write into one option of SET and DELEX, so that the check and the
// write are atomic. The option is "" if there are no preconditions. Options that every feature level has are preferred.
func (h *head) writeCondition() (option string, digests []byte, f fault) {
	const missing = "none" // stands for a missing key in a list of digests
	c := h.conditions()
	match, none := &c.match, &c.noneMatch
	switch {
	case match.malformed || none.malformed:
		return "", nil, errTags
	case match.present && none.any:
		return "", nil, errCondition
	case match.any && len(none.digests) == 0:
		return "XX", nil, ""
	case match.any:
		return "IFDNOTIN", joinDigests(append(none.digests, []byte(missing))), ""
	case match.present:
		return allowedDigests(match, none)
	case none.any && h.is("PUT"):
		return "NX", nil, ""
	case none.any:
		return "IFDIN", []byte(missing), ""
	case len(none.digests) == 0:
		return "", nil, ""
	case len(none.digests) == 1 && h.is("PUT"): // the reply of DELEX IFDNE would not show whether the key is missing
		return "IFDNE", none.digests[0], ""
	}
	return "IFDNOTIN", joinDigests(none.digests), ""
}

// allowedDigests translates an If-Match list into the IFDEQ or IFDIN option of a write, without the digests that
// If-None-Match excludes. It returns errCondition if no digest remains.
func allowedDigests(match, none *tags) (option string, digests []byte, f fault) {
	excluded := map[string]bool{}
	for _, d := range none.digests {
		excluded[string(d)] = true
	}
	allowed := slices.DeleteFunc(match.digests, func(d []byte) bool { return excluded[string(d)] })
	switch len(allowed) {
	case 0:
		return "", nil, errCondition
	case 1:
		return "IFDEQ", allowed[0], ""
	default:
		return "IFDIN", joinDigests(allowed), ""
	}
}

func joinDigests(digests [][]byte) []byte { return bytes.Join(digests, []byte(",")) }
