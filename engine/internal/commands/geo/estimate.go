package geo

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

// geoDistance defines all results, but it is slow. This file has bounds and estimates that decide most cases. Where
// their error could matter, the caller uses geoDistance, so no result depends on them.

// geoTolerance bounds the relative difference between an estimate and geoDistance, with a wide margin.
const geoTolerance = 1e-11

// sineTerms are the coefficients of x^3, x^5 and so on in the series of the sine.
var sineTerms = [...]float64{-1.0 / 6, 1.0 / 120, -1.0 / 5040, 1.0 / 362880, -1.0 / 39916800, 1.0 / 6227020800,
	-1.0 / 1307674368000, 1.0 / 355687428096000, -1.0 / 121645100408832000, 1.0 / 51090942171709440000}

// arcsineTerms are the coefficients of x^3, x^5 and so on in the Taylor series of the arcsine.
var arcsineTerms = [...]float64{1.0 / 6, 3.0 / 40, 5.0 / 112, 35.0 / 1152, 63.0 / 2816, 231.0 / 13312}

// oddSeries returns x + terms[0] x^3 + terms[1] x^5 + ...
func oddSeries(x float64, terms []float64) float64 {
	square, sum := float64(x*x), terms[len(terms)-1]
	for i := len(terms) - 2; i >= 0; i-- {
		sum = terms[i] + float64(square*sum)
	}
	return x + float64(float64(x*square)*sum)
}

func estimateSin(x float64) float64 {
	switch size := math.Abs(x); {
	case size < 0.02:
		return oddSeries(x, sineTerms[:3])
	case size <= math.Pi/2:
		return oddSeries(x, sineTerms[:])
	}
	return exactmath.Sin(x)
}

// estimateCosLat estimates the cosine of a latitude in degrees.
func estimateCosLat(lat float64) float64 {
	return oddSeries(math.Pi/2-math.Abs(float64(lat*radian)), sineTerms[:])
}

// estimateDistance estimates geoDistance from the points and the product of the cosines of their latitudes.
func estimateDistance(a, b geoPoint, cosines float64) float64 {
	v := estimateSin(float64(float64(b.lon*radian)-float64(a.lon*radian)) / 2)
	u := estimateSin(float64(float64(b.lat*radian)-float64(a.lat*radian)) / 2)
	switch x := math.Sqrt(float64(u*u) + float64(float64(cosines*v)*v)); {
	case x < 0.005:
		return float64(2 * earthRadius * oddSeries(x, arcsineTerms[:2]))
	case x < 0.1:
		return float64(2 * earthRadius * oddSeries(x, arcsineTerms[:]))
	case x < 0.95:
		return float64(2 * earthRadius * exactmath.Asin(x))
	}
	return geoDistance(a, b) // near the antipode, the arcsine magnifies errors
}

// isNear reports whether the order of two distances may differ from the order of their estimates.
func isNear(a, b float64) bool { return math.Abs(a-b) <= float64(2*geoTolerance*a) }

// estimate reports exactly whether p lies in the area and, if so, returns a fast estimate of the distance of p from
// the center. cosCenter must be estimateCosLat of the center's latitude.
func (a *geoArea) estimate(p geoPoint, cosCenter float64) (metres float64, inside bool) {
	if a.polygon.vertices != nil && !a.polygon.contains(p) {
		return 0, false
	}
	if a.box && geoLatDistance(p.lat, a.center.lat) > a.height/2 {
		return 0, false
	}

	cos := estimateCosLat(p.lat)
	if a.box {
		across := estimateDistance(p, geoPoint{a.center.lon, p.lat}, float64(cos*cos))
		if limit := float64(a.width / 2); isNear(across, limit) {
			// The estimate is too close to the edge to decide, so the exact distance is needed.
			return a.distance(p)
		} else if across > limit {
			return 0, false
		}
	}

	metres = estimateDistance(a.center, p, float64(cosCenter*cos))
	switch {
	case a.box || a.polygon.vertices != nil:
		return metres, true
	case isNear(metres, a.radius):
		return a.distance(p)
	}
	return metres, metres <= a.radius
}

// geoWindow is a bounding rectangle in the finest geohash grid. Each bound has its bits at the interleaved positions
// that they have in a score, so scores can be compared with the bounds without decoding.
type geoWindow struct{ west, east, south, north uint64 }

const geoRowBits = 0x5555555555555555

// overlaps reports whether the window may have a point of a cell, which is given by its first and last score.
func (w *geoWindow) overlaps(first, last uint64) bool {
	return last&geoRowBits >= w.south && first&geoRowBits <= w.north &&
		last&^geoRowBits >= w.west && first&^geoRowBits <= w.east
}

// wholeEarth is the window that has all scores.
var wholeEarth = geoWindow{east: math.MaxUint64, north: math.MaxUint64}

// window returns a rectangle that has all points of the area.
func (a *geoArea) window() geoWindow {
	low, high := a.polygon.low, a.polygon.high
	if a.polygon.vertices == nil {
		across, up := a.radius, a.radius
		if a.box {
			across, up = a.width/2, a.height/2
		}
		const margin = 1.01 // also covers arcsin(x) / x up to x = 0.1, which is 11.4 degrees of longitude
		lat := float64(up * (margin / earthRadius / radian))
		lon := float64(across*(margin/earthRadius/radian)) / estimateCosLat(min(math.Abs(a.center.lat)+lat, geoLatMax))
		if lon > 10 || math.Abs(a.center.lon)+lon > geoLonMax-0.001 { // the area may continue on the other side
			lon = 2 * geoLonMax
		}
		low, high = geoPoint{a.center.lon - lon, a.center.lat - lat}, geoPoint{a.center.lon + lon, a.center.lat + lat}
	}

	const cell = 1e-5 // degrees; more than a cell of the finest grid
	first := cellOf(geoPoint{max(low.lon-cell, -geoLonMax), max(low.lat-cell, -geoLatMax)}, geoLatMax, geoSteps)
	last := cellOf(geoPoint{min(high.lon+cell, geoLonMax), min(high.lat+cell, geoLatMax)}, geoLatMax, geoSteps)
	// As in a score, the column takes the odd bits and the row the even bits, so scores need no decoding for a
	// comparison.
	return geoWindow{spread(first.column) << 1, spread(last.column) << 1, spread(first.row), spread(last.row)}
}

// printableDistance returns a number that has the same four digits after the point as geoDistance(a, b) / unit.
// metres is an estimate of that distance.
func printableDistance(a, b geoPoint, metres, unit float64) float64 {
	scaled := float64(metres / unit * 1e4)
	if math.Abs(scaled-math.Floor(scaled)-0.5) > float64(scaled*geoTolerance) {
		return metres / unit
	}
	return geoDistance(a, b) / unit
}
