package jsondoc

import "math"

// visitsUnbounded is the highest result of Path.Visits.
const visitsUnbounded = math.MaxInt32

// Visits estimates how often p and its filters can visit one value of a document. A union multiplies the estimate by
// its size, and each ".." after the first by DepthMax. The result is at most math.MaxInt32, which also stands for a
// number that grows with the document. Replies in the log depend on the result, so a change needs a feature level.
func (p *Path) Visits() int {
	c := visitCounter{visits: 1}
	c.addSegments(p.segments)
	c.addExpressions(p.computed)
	return int(c.visits)
}

// visitCounter computes Path.Visits.
type visitCounter struct {
	visits       int64
	hasDescended bool // an earlier segment is recursive
}

func (c *visitCounter) multiply(factor int) {
	c.visits = min(c.visits*int64(factor), visitsUnbounded)
}

func (c *visitCounter) addSegments(segments []segment) {
	for i := range segments {
		s := &segments[i]
		if s.isRecursive && c.hasDescended {
			c.multiply(DepthMax)
		}
		c.hasDescended = c.hasDescended || s.isRecursive

		c.multiply(max(len(s.union), 1))
		c.addExpressions(s.filter)
	}
}

func (c *visitCounter) addExpressions(list ...expr) {
	for _, e := range list {
		switch e := e.(type) {
		case *subpath:
			inner := Path{segments: e.segments}
			if e.fromRoot && !inner.IsStatic() { // A filter searches the document again for each value that it tests.
				c.multiply(visitsUnbounded)
			}
			c.addSegments(e.segments)
		case anyOf:
			c.addExpressions(e...)
		case allOf:
			c.addExpressions(e...)
		case *negation:
			c.addExpressions(e.of)
		case *comparison:
			c.addExpressions(e.left, e.right)
		case *call:
			c.addExpressions(e.args...)
		}
	}
}
