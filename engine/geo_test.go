package engine

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// A search finds what a look at every point finds, on all of the earth.
func TestGeoSearchAgainstEveryPoint(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	n := newNode(t)
	for i := range 2000 {
		p := geoPoint{r.Float64()*360 - 180, r.Float64()*170 - 85}
		if i%20 == 0 {
			p.lon = []float64{180, -180, 0}[r.IntN(3)]
		}
		n.do(args(fmt.Sprintf("GEOADD g %v %v p%d", p.lon, p.lat, i)))
	}
	rec, found := n.e.data.dbs[0].space.Get([]byte("g"))
	s := value.ReadZset(rec, found)
	for range 450 {
		g := geoSearch{unit: 1, area: geoArea{center: geoPoint{r.Float64()*360 - 180, r.Float64()*170 - 85}}}
		size := []float64{1e5, 1e6, 5e6, 2e7}[r.IntN(4)] * r.Float64()
		switch r.IntN(3) {
		case 0:
			g.area.box, g.area.width, g.area.height = true, size, size*r.Float64()
		case 1:
			g.area.radius = size
		default:
			near := func(at, most float64) float64 { return min(max(at+(r.Float64()-0.5)*size/2e4, -most), most) }
			vertices := make([]geoPoint, 3+r.IntN(5))
			for i := range vertices {
				vertices[i] = geoPoint{near(g.area.center.lon, geoLonMax), near(g.area.center.lat, geoLatMax)}
			}
			g.area.polygon = newGeoPolygon(vertices)
			g.area.center = g.area.polygon.center(func() {})
		}
		var got, want []string
		hits, _ := g.find(&Call{e: new(Engine)}, &s)
		for _, h := range hits {
			got = append(got, h.member)
		}
		s.Ascend(0, func(m value.ZsetEntry) bool {
			if _, inside := g.area.distance(geoPointOf(m.Score)); inside {
				want = append(want, string(m.Member.Append(nil)))
			}
			return true
		})
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("%+v: found %d points, want %d", g.area, len(got), len(want))
		}
	}
}

// The work for a polygon grows with places times vertices: it moves to the background, and has an end.
func TestPolygonOfManyVertices(t *testing.T) {
	n := newNode(t)
	var add strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&add, " 3377699720527872 %d", i)
	}
	n.want("ZADD g"+add.String(), ":50000")
	search := func(triangles int) string {
		return fmt.Sprintf("GEOSEARCH g COUNT 1 BYPOLYGON %d", 3*triangles) +
			strings.Repeat(" -1 -1 1 -1 0 1", triangles)
	}
	n.want(search(30_001), "-ERR the polygon has too many vertices for so many places")
	a := args(search(101))
	if n.e.View(0, Lookup(a[0]), a, n.nowMs, Discard, ShortRead) {
		t.Error("a long search ran as a short read")
	}
	view := n.e.ReadView(0)
	defer view.Release()
	reply := wireReply{proto: 2}
	if view.View(0, Lookup(a[0]), a, n.nowMs, &reply); string(reply.out) != "*1\r\n$1\r\n0\r\n" {
		t.Errorf("in the background: %q", reply.out)
	}
}
