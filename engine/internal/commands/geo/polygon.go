package geo

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
)

// geoPolygon is the shape of BYPOLYGON. As in Valkey, its edges are straight lines on a map of longitudes and
// latitudes, so none crosses longitude 180.
type geoPolygon struct {
	vertices  []geoPoint
	low, high geoPoint // low and high are the corners of the polygon's bounding box.
}

// newGeoPolygon returns the closed polygon through vertices, with its bounding box. REQUIRES: vertices is not empty.
func newGeoPolygon(vertices []geoPoint) geoPolygon {
	g := geoPolygon{vertices: vertices, low: vertices[0], high: vertices[0]}
	for _, v := range vertices {
		g.low = geoPoint{min(g.low.lon, v.lon), min(g.low.lat, v.lat)}
		g.high = geoPoint{max(g.high.lon, v.lon), max(g.high.lat, v.lat)}
	}
	return g
}

// center returns the point from which distances are measured: the mean of the vertices as 3D vectors, projected onto
// the earth's surface. The callback did is called once per vertex to count the work.
func (g *geoPolygon) center(did func()) geoPoint {
	var x, y, z float64
	for _, v := range g.vertices {
		did()
		lon, lat := float64(v.lon*radian), float64(v.lat*radian)
		fromAxis := exactmath.Cos(lat)
		x += float64(fromAxis * exactmath.Cos(lon))
		y += float64(fromAxis * exactmath.Sin(lon))
		z += exactmath.Sin(lat)
	}
	fromAxis := math.Sqrt(float64(x*x) + float64(y*y))
	return geoPoint{exactmath.Atan2(y, x) / radian, exactmath.Atan2(z, fromAxis) / radian}
}

// contains reports whether p lies inside the polygon, by testing whether a ray eastward from p crosses an odd number
// of edges.
func (g *geoPolygon) contains(p geoPoint) (inside bool) {
	if p.lon < g.low.lon || p.lon > g.high.lon || p.lat < g.low.lat || p.lat > g.high.lat {
		return false
	}

	before := g.vertices[len(g.vertices)-1]
	for _, v := range g.vertices {
		if (v.lat > p.lat) != (before.lat > p.lat) {
			east := float64((before.lon-v.lon)*(p.lat-v.lat)) / (before.lat - v.lat)
			inside = inside != (p.lon < v.lon+east)
		}
		before = v
	}
	return inside
}

// polygonCells returns up to nine grid cells that together cover the bounding box of the area's polygon.
func (a *geoArea) polygonCells() []geoCell {
	low, high := a.polygon.low, a.polygon.high
	reach := 0.0
	for _, corner := range [4]geoPoint{low, high, {low.lon, high.lat}, {high.lon, low.lat}} {
		if metres := geoDistance(a.center, corner); metres > reach {
			reach = metres
		}
	}

	// The center may be outside of the box, and nearer to a pole than the grid reaches.
	start := geoPoint{min(max(a.center.lon, low.lon), high.lon), min(max(a.center.lat, low.lat), high.lat)}
	// Coarsen the grid until both corners of the box are at most one cell away from the starting cell.
	for steps := a.steps(reach); ; steps-- {
		c, first, last := cellOf(start, geoLatMax, steps), cellOf(low, geoLatMax, steps), cellOf(high, geoLatMax, steps)
		if steps == 1 || max(c.column-first.column, c.row-first.row, last.column-c.column, last.row-c.row) <= 1 {
			return around(c)
		}
	}
}
