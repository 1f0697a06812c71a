package search

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
	"github.com/laurocaetano/foxtail/engine/search/query"
)

// As in Redis, a geographic position is stored as a cell, less than a meter wide, of a grid with 2^26 rows and
// columns. Cells are numbered row by row, so a band of latitudes is a range of numbers, and a numberColumn can store
// them. This file converts products to float64 before adding them, to prevent fused multiply-add, which rounds
// differently.
const (
	gridSize     = 1 << 26
	maxLongitude = 180.0
	maxLatitude  = 85.05112878
	earthRadius  = 6372797.560856 // meters
	radian       = math.Pi / 180  // radians per degree

	distanceSteps = 40 // the work of one exact distance
)

// parsePlace returns the cell of "longitude,latitude". A space may stand for the comma.
func parsePlace(text []byte) (float64, error) {
	if len(text) > 128 {
		return 0, errors.New("Geo string cannot be longer than 128 bytes")
	}
	at := bytes.IndexAny(text, " ,")
	if at < 0 {
		return 0, errors.New("Invalid geo string")
	}
	longitude, ok1 := parseNumber(text[:at])
	latitude, ok2 := parseNumber(bytes.TrimLeft(text[at+1:], " \t"))
	if !ok1 || !ok2 {
		return 0, errors.New("Invalid geo string")
	}

	if math.Abs(longitude) > maxLongitude || math.Abs(latitude) > maxLatitude {
		return 0, fmt.Errorf("Invalid geo coordinates: %f, %f", longitude, latitude)
	}
	// Cells are numbered row by row, with one row for each step of latitude.
	return float64(gridLine(latitude, maxLatitude)*gridSize + gridLine(longitude, maxLongitude)), nil
}

// gridLine maps a coordinate in the range [-most, most] to its grid row or column. Other coordinates are clamped.
func gridLine(degrees, most float64) uint64 {
	return uint64(min(max(float64(float64((degrees+most)/(2*most))*gridSize), 0), gridSize-1))
}

// centerOf returns the middle of a cell.
func centerOf(cell float64) (longitude, latitude float64) {
	middle := func(line uint64, most float64) float64 {
		return float64(float64((float64(line)+0.5)/gridSize)*(2*most)) - most
	}
	return middle(uint64(cell)%gridSize, maxLongitude), middle(uint64(cell)/gridSize, maxLatitude)
}

// isInCircle reports whether the great circle from the center of c to that of the cell is no longer than the radius.
func isInCircle(c query.Circle, cell float64) bool {
	longitude, latitude := centerOf(cell)
	from, to := float64(c.Latitude*radian), float64(latitude*radian)
	u := exactmath.Sin((to - from) / 2)
	v := exactmath.Sin((float64(longitude*radian) - float64(c.Longitude*radian)) / 2)
	h := float64(u*u) + float64(float64(float64(exactmath.Cos(from)*exactmath.Cos(to))*v)*v)
	return float64(2*earthRadius*exactmath.Asin(math.Sqrt(min(h, 1)))) <= c.Meters()
}

// testOfCircle returns a test for whether a geo cell lies in circle c. The test computes the exact distance only for
// cells in the circle's bounding box, and adds the cost of that computation to *steps.
func testOfCircle(c query.Circle, steps *int) numberTest {
	const margin = 1e-4 // degrees: far more than a cell and all rounding
	angle := min(c.Meters()/earthRadius, math.Pi)
	// height and width are half the sides of the bounding box, in degrees. Near a pole, the box spans all longitudes.
	height := float64(angle/radian) + margin
	width := 180.0
	if math.Abs(c.Latitude)+height < 89 {
		sine := exactmath.Sin(angle) / exactmath.Cos(float64(c.Latitude*radian))
		width = float64(exactmath.Asin(min(sine, 1))/radian) + margin
	}

	// Cells are numbered row by row, so a band of latitudes is one range of numbers.
	return numberTest{
		low:  float64(gridLine(c.Latitude-height, maxLatitude) * gridSize),
		high: float64(gridLine(c.Latitude+height, maxLatitude)*gridSize + gridSize - 1),
		fits: func(cell float64) bool {
			longitude, _ := centerOf(cell)
			if apart := math.Abs(longitude - c.Longitude); min(apart, 360-apart) > width {
				return false
			}
			*steps += distanceSteps
			return isInCircle(c, cell)
		},
	}
}
