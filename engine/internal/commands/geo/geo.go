package geo

import (
	"math"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/fpconv"
	"github.com/laurocaetano/foxtail/engine/internal/commands/zsets"
	"github.com/laurocaetano/foxtail/engine/internal/core"
)

// geoUnits are the units of distance, in metres.
var geoUnits = []struct {
	name   string
	metres float64
}{{"m", 1}, {"km", 1000}, {"ft", 0.3048}, {"mi", 1609.34}}

// placeSteps is the number of work steps counted for decoding one member's position and computing with its
// coordinates.
const placeSteps = 4

func argUnit(c *core.Call, i int) (metres float64, ok bool) {
	for _, u := range geoUnits {
		if c.ArgIs(i, u.name) {
			return u.metres, true
		}
	}
	c.Err("ERR unsupported unit provided. please use M, KM, FT, MI")
	return 0, false
}

func argPoint(c *core.Call, i int) (p geoPoint, ok bool) {
	c.CountSteps(placeSteps)
	if p.lon, ok = c.ArgFloat(i); !ok {
		return p, false
	}
	if p.lat, ok = c.ArgFloat(i + 1); !ok {
		return p, false
	}
	if !p.valid() {
		c.Err(core.Error("ERR invalid longitude,latitude pair " + fixed6(p.lon) + "," + fixed6(p.lat)))
		return p, false
	}
	return p, true
}

// fixed6 formats a number as "%f" does in C.
func fixed6(f float64) string {
	switch {
	case math.IsInf(f, 1):
		return "inf"
	case math.IsInf(f, -1):
		return "-inf"
	}
	return strconv.FormatFloat(f, 'f', 6, 64)
}

var _ = core.Register("geoadd", -5, core.Write|core.DenyOOM|core.CatGeo, cmdGeoadd,
	core.KeyAt(1, core.KeyRW|core.KeyUpdate)).SentBy(sendGeoadd)

func cmdGeoadd(c *core.Call) {
	i, nx, xx := 2, false, false
options:
	for ; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "nx"):
			nx = true
		case c.ArgIs(i, "xx"):
			xx = true
		case !c.ArgIs(i, "ch"):
			break options
		}
	}

	n := len(c.Args) - i
	hasTriples := n != 0 && n%3 == 0
	if !hasTriples || nx && xx {
		c.Err(core.ErrSyntax)
		return
	}

	// GEOADD runs as ZADD, with each pair of coordinates replaced by its score.
	const scoreDigitsMax = 17
	places := n / 3
	args := append(make([][]byte, 0, i+2*places), c.Args[:i]...)
	scores := make([]byte, 0, scoreDigitsMax*places)
	for ; i < len(c.Args); i += 3 {
		p, ok := argPoint(c, i)
		if !ok {
			return
		}
		from := len(scores)
		scores = strconv.AppendInt(scores, int64(geoScore(p)), 10)
		args = append(args, scores[from:len(scores):len(scores)], c.Args[i+2])
	}

	c.Args = args
	zsets.HandleZadd(c)
}

// sendGeoadd sends GEOADD to Redis replicas as ZADD. cmdGeoadd has already rewritten c.Args into the arguments of
// ZADD.
func sendGeoadd(c *core.Call) { c.Replicate("ZADD", c.Args[1:]...) }

// replyDistance replies with four digits after the point.
func replyDistance(c *core.Call, distance float64) {
	c.Bulk(fpconv.AppendFixed(c.Scratch(), distance, 4))
}

var _ = core.Register("geodist", -4, core.ReadOnly|core.CatGeo, cmdGeodist, core.KeyAt(1, core.KeyRO|core.KeyAccess))

func cmdGeodist(c *core.Call) {
	unit := 1.0
	if len(c.Args) > 5 {
		c.Err(core.ErrSyntax)
		return
	}
	if len(c.Args) == 5 {
		var ok bool
		if unit, ok = argUnit(c, 4); !ok {
			return
		}
	}
	s, ok := c.ReadZset(c.Args[1])
	if !ok {
		return
	}
	a, hasA := s.Score(c.Args[2])
	b, hasB := s.Score(c.Args[3])
	if !hasA || !hasB {
		c.Null()
		return
	}
	from, to := geoPointOf(a), geoPointOf(b)
	metres := estimateDistance(from, to, float64(estimateCosLat(from.lat)*estimateCosLat(to.lat)))
	replyDistance(c, printableDistance(from, to, metres, unit))
}

var _ = core.Register("geohash", -2, core.ReadOnly|core.CatGeo, cmdGeohash, core.KeyAt(1, core.KeyRO|core.KeyAccess))

func cmdGeohash(c *core.Call) {
	s, ok := c.ReadZset(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		c.CountSteps(placeSteps + len(m)/core.BytesPerStep)
		if score, has := s.Score(m); has {
			c.Bulk(appendGeoHash(c.Scratch(), geoPointOf(score)))
		} else {
			c.Null()
		}
	}
}

var _ = core.Register("geopos", -2, core.ReadOnly|core.CatGeo, cmdGeopos, core.KeyAt(1, core.KeyRO|core.KeyAccess))

func cmdGeopos(c *core.Call) {
	s, ok := c.ReadZset(c.Args[1])
	if !ok {
		return
	}
	c.Array(len(c.Args) - 2)
	for _, m := range c.Args[2:] {
		c.CountSteps(placeSteps + len(m)/core.BytesPerStep)
		if score, has := s.Score(m); has {
			replyPoint(c, geoPointOf(score))
		} else {
			c.NullArray()
		}
	}
}

// replyPoint replies with coordinates, with up to 17 digits after the point.
func replyPoint(c *core.Call, p geoPoint) {
	c.Array(2)
	for _, f := range [2]float64{p.lon, p.lat} {
		if c.Proto() == 3 {
			c.Double(f)
			continue
		}
		c.Bulk(fpconv.AppendTrimmed(c.Scratch(), f, 17))
	}
}
