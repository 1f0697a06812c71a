package geo

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// The points cover the whole earth, including the longitudes 0 and ±180, where the geohash cells wrap around.
func TestGeoSearchMatchesBruteForce(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	var batch core.BatchWriter
	for i := range 2000 {
		p := geoPoint{r.Float64()*360 - 180, r.Float64()*170 - 85}
		if i%20 == 0 {
			p.lon = []float64{180, -180, 0}[r.IntN(3)]
		}
		batch.Command(0, bytes.Fields(fmt.Appendf(nil, "GEOADD g %v %v p%d", p.lon, p.lat, i)))
	}
	e := core.New(core.DefaultOptions())
	if err := e.Apply(core.Entry{Index: 1, Data: batch.Bytes()}, core.NoClients); err != nil {
		t.Fatal(err)
	}
	withCall(t, e, func(c *core.Call) {
		s, _ := c.ReadZset([]byte("g"))
		if s.Len() != 2000 {
			t.Fatalf("the set has %d points", s.Len())
		}
		compareSearches(t, r, c, s)
	})
}

// withCall runs f as the handler of a read-only command.
func withCall(t *testing.T, e *core.Engine, f func(c *core.Call)) {
	ran := false
	probe := &core.Command{Name: "probe", Flags: core.ReadOnly, Do: func(c *core.Call) {
		ran = true
		f(c)
	}}
	e.View(0, probe, [][]byte{[]byte("probe")}, 0, core.Discard, 0)
	if !ran {
		t.Fatal("the handler did not run")
	}
}

func compareSearches(t *testing.T, r *rand.Rand, c *core.Call, s value.Zset) {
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
		hits, _ := g.find(c, &s)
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

// TestMain seals the command table, which package engine normally does. These tests need no other command family.
func TestMain(m *testing.M) {
	core.Seal()
	os.Exit(m.Run())
}
