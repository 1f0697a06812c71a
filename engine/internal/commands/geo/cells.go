package geo

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

// As in Redis, a position is stored as a sorted set score that interleaves 26 bits of longitude and 26 bits of
// latitude. Explicit float64 conversions prevent fused multiply-add, so that every processor rounds alike.

const (
	geoSteps    = 26
	geoLonMax   = 180.0
	geoLatMax   = 85.05112878
	earthRadius = 6372797.560856 // metres
	mercatorMax = 20037726.37    // metres, half the equator
	radian      = math.Pi / 180  // radians per degree
	geoAlphabet = "0123456789bcdefghjkmnpqrstuvwxyz"
)

type geoPoint struct{ lon, lat float64 }

func (p geoPoint) valid() bool {
	return p.lon >= -geoLonMax && p.lon <= geoLonMax && p.lat >= -geoLatMax && p.lat <= geoLatMax
}

// geoCell is a rectangle of the grid with 1<<steps columns and rows.
type geoCell struct {
	column, row uint32
	steps       uint
}

func cellOf(p geoPoint, latMax float64, steps uint) geoCell {
	scale := float64(uint64(1) << steps)
	column := float64(float64((p.lon+geoLonMax)/(2*geoLonMax)) * scale)
	row := float64(float64((p.lat+latMax)/(2*latMax)) * scale)
	return geoCell{uint32(column), uint32(row), steps}
}

// bits returns the cell's geohash, which has the bits of the row at even positions and the bits of the column at odd
// positions.
func (c geoCell) bits() uint64 { return spread(c.row) | spread(c.column)<<1 }

// spread moves bit i of v to bit 2*i of the result. The odd bits of the result are zero.
func spread(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000FFFF0000FFFF
	x = (x | x<<8) & 0x00FF00FF00FF00FF
	x = (x | x<<4) & 0x0F0F0F0F0F0F0F0F
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0F0F0F0F0F0F0F0F
	x = (x | x>>4) & 0x00FF00FF00FF00FF
	x = (x | x>>8) & 0x0000FFFF0000FFFF
	return uint32(x | x>>16)
}

// scores is the range of scores of the points in the cell, the end excluded.
func (c geoCell) scores() (from, to float64) {
	shift := 2 * (geoSteps - c.steps)
	return float64(c.bits() << shift), float64((c.bits() + 1) << shift)
}

// bounds returns the south-west and north-east corners of the cell.
func (c geoCell) bounds() (low, high geoPoint) {
	share := math.Float64frombits(uint64(1023-c.steps) << 52) // 2^-steps: multiplying by it is an exact division
	at := func(n uint32, least float64) float64 {
		return least + float64(float64(float64(n)*share)*(-2*least))
	}
	low = geoPoint{at(c.column, -geoLonMax), at(c.row, -geoLatMax)}
	high = geoPoint{at(c.column+1, -geoLonMax), at(c.row+1, -geoLatMax)}
	return low, high
}

func geoScore(p geoPoint) float64 { return float64(cellOf(p, geoLatMax, geoSteps).bits()) }

// geoPointOf decodes a sorted set score into a position, which is the center of the score's cell in the finest grid.
func geoPointOf(score float64) geoPoint {
	bits := exactmath.Uint64(score)
	low, high := geoCell{gather(bits >> 1), gather(bits), geoSteps}.bounds()
	middle := func(a, b, most float64) float64 {
		if m := (a + b) / 2; math.Abs(m) <= most {
			return m
		}
		return math.Copysign(most, a+b)
	}
	return geoPoint{middle(low.lon, high.lon, geoLonMax), middle(low.lat, high.lat, geoLatMax)}
}

// appendGeoHash appends the standard 11-character geohash of p to dst. Unlike a score, this geohash covers the
// latitudes from -90 to 90.
func appendGeoHash(dst []byte, p geoPoint) []byte {
	bits := cellOf(p, 90, geoSteps).bits()
	var text [11]byte
	for i := range text {
		// Only two bits remain for the last character, and Redis always encodes that character as zero.
		n := uint64(0)
		if i < 10 {
			n = bits >> (52 - (i+1)*5) & 31
		}
		text[i] = geoAlphabet[n]
	}
	return append(dst, text[:]...)
}

func geoLatDistance(a, b float64) float64 {
	return float64(earthRadius * math.Abs(float64(b*radian)-float64(a*radian)))
}

// geoDistance is the length of the great circle between two points, in metres.
func geoDistance(a, b geoPoint) float64 {
	v := exactmath.Sin(float64(float64(b.lon*radian)-float64(a.lon*radian)) / 2)
	if v == 0 {
		return geoLatDistance(a.lat, b.lat)
	}
	latA, latB := float64(a.lat*radian), float64(b.lat*radian)
	u := exactmath.Sin((latB - latA) / 2)
	h := float64(u*u) + float64(float64(float64(exactmath.Cos(latA)*exactmath.Cos(latB))*v)*v)
	return float64(2 * earthRadius * exactmath.Asin(math.Sqrt(h)))
}

// geoArea is the area of a search. It is a polygon if polygon has vertices, a box if box is true, and otherwise a
// circle.
type geoArea struct {
	center        geoPoint
	radius        float64 // radius, width and height are in metres.
	width, height float64
	box           bool
	polygon       geoPolygon
}

// distance reports whether p lies in the area and, if so, returns the distance of p from the center.
func (a *geoArea) distance(p geoPoint) (metres float64, inside bool) {
	if a.polygon.vertices != nil {
		if !a.polygon.contains(p) {
			return 0, false
		}
		return geoDistance(a.center, p), true
	}
	if !a.box {
		d := geoDistance(a.center, p)
		return d, d <= a.radius
	}
	if geoLatDistance(p.lat, a.center.lat) > a.height/2 {
		return 0, false
	}
	if geoDistance(p, geoPoint{a.center.lon, p.lat}) > a.width/2 {
		return 0, false
	}
	return geoDistance(a.center, p), true
}

// reach is a distance from the center that no point of the area exceeds.
func (a *geoArea) reach() float64 {
	if a.box {
		return float64(a.width/2) + float64(a.height/2)
	}
	return a.radius
}

// cells returns up to nine grid cells that together cover the area: the cell that contains the center, and its
// neighbours. The grid is made coarser until these cells suffice. In the coarsest grid, two by two cells cover the
// world.
func (a *geoArea) cells() []geoCell {
	if a.polygon.vertices != nil {
		return a.polygonCells()
	}
	reach := a.reach()
	steps := a.steps(reach)
	for steps > 1 && !a.covered(reach, steps) {
		steps--
	}
	return around(cellOf(a.center, geoLatMax, steps))
}

// covered reports whether the center's cell and its neighbours, in the grid with 1<<steps rows, extend at least reach
// metres from the center in every direction. There are no points beyond the first and last row.
func (a *geoArea) covered(reach float64, steps uint) bool {
	c := cellOf(a.center, geoLatMax, steps)
	low, high := c.bounds()
	height, width := high.lat-low.lat, high.lon-low.lon
	return geoLatDistance(a.center.lat, high.lat+height) >= reach &&
		geoLatDistance(a.center.lat, low.lat-height) >= reach &&
		a.clearsMeridian(high.lon+width-a.center.lon, reach) &&
		a.clearsMeridian(a.center.lon-low.lon+width, reach)
}

// clearsMeridian reports whether the meridian at the given longitude difference from the center is at least reach
// metres away. A fast estimate decides the clear cases.
func (a *geoArea) clearsMeridian(degrees, reach float64) bool {
	if degrees < 20 { // then arcsin(x) is between x and 1.03 x
		least := float64(earthRadius * float64(estimateSin(float64(degrees*radian))*estimateCosLat(a.center.lat)))
		if reach < least*0.999 || reach > least*1.03 {
			return reach < least
		}
	}
	return a.toMeridian(degrees) >= reach
}

// toMeridian returns the shortest distance in metres from the center to the meridian at the given longitude
// difference.
func (a *geoArea) toMeridian(degrees float64) float64 {
	lat := float64(a.center.lat * radian)
	if degrees >= 90 {
		return float64(earthRadius * (math.Pi/2 - math.Abs(lat)))
	}
	return float64(earthRadius * exactmath.Asin(float64(exactmath.Sin(float64(degrees*radian))*exactmath.Cos(lat))))
}

// steps estimates the precision, in bits per coordinate, of the finest grid whose cells are at least reach metres
// wide.
func (a *geoArea) steps(reach float64) uint {
	if reach <= 0 {
		return geoSteps
	}
	steps := 1
	for r := reach; r < mercatorMax; r *= 2 {
		steps++
	}
	steps -= 2 // so that the neighbours are enough in most places
	if lat := math.Abs(a.center.lat); lat > 80 {
		steps -= 2 // cells are narrow near the poles
	} else if lat > 66 {
		steps--
	}
	return uint(min(max(steps, 1), geoSteps))
}

// around returns c and its neighbouring cells, without duplicates. The grid wraps around at its edges.
func around(c geoCell) []geoCell {
	// Redis searches the cells in this order, which is visible in unsorted replies.
	steps := [9][2]int32{{0, 0}, {0, 1}, {0, -1}, {1, 0}, {-1, 0}, {1, 1}, {-1, 1}, {1, -1}, {-1, -1}}
	last := uint32(1)<<c.steps - 1
	cells := make([]geoCell, 0, len(steps))
next:
	for _, s := range steps {
		n := geoCell{(c.column + uint32(s[0])) & last, (c.row + uint32(s[1])) & last, c.steps}
		for _, has := range cells {
			if has == n {
				continue next
			}
		}
		cells = append(cells, n)
	}
	return cells
}
