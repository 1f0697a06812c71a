package search

import (
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/laurocaetano/foxtail/engine/search/query"
)

const maxFilters = 1024 // FILTER and GEOFILTER in one request

// filter is a FILTER or a GEOFILTER.
type filter struct {
	name string
	node *query.Node
}

func (p *requestParser) parseFilter() (err error) {
	if p.c.left() < 3 {
		return errors.New("FILTER requires 3 arguments")
	}
	name, n := p.c.next(), plainNode(query.Numeric)
	if n.Range.Min, n.Range.ExcludesMin, err = p.parseBound("lower", -1); err != nil {
		return err
	}
	if n.Range.Max, n.Range.ExcludesMax, err = p.parseBound("upper", 1); err != nil {
		return err
	}
	return p.addFilter(name, n)
}

// parseBound parses the lower or upper bound of a numeric FILTER. The parameter which names the bound in errors. sign
// is -1 or 1, and is the only sign that an infinite bound may have.
func (p *requestParser) parseBound(which string, sign int) (bound float64, isExcluded bool, err error) {
	text := p.c.next()
	p.hasEmptyFilter = p.hasEmptyFilter || text == ""
	text, isExcluded = strings.CutPrefix(text, "(")
	bound, ok := parseNumber([]byte(text))
	if !ok && text != "" || math.IsInf(bound, -sign) {
		return 0, false, fmt.Errorf("Bad %s range: %s", which, shown(text))
	}
	return bound, isExcluded, nil
}

// parseGeoFilter parses the arguments of "GEOFILTER field longitude latitude radius unit".
func (p *requestParser) parseGeoFilter() (err error) {
	if p.c.left() < 5 {
		return errors.New("GEOFILTER requires 5 arguments")
	}
	name, n := p.c.next(), plainNode(query.Geo)
	for i, number := range []*float64{&n.Circle.Longitude, &n.Circle.Latitude, &n.Circle.Radius} {
		if p.c.take("") {
			// An empty number counts as 0. checkOptions rejects it from dialect 2 on, once the dialect is known.
			p.hasEmptyFilter = true
		} else if *number, err = p.c.number(); err != nil {
			return badArguments([]string{"<lon>", "<lat>", "<radius>"}[i], err)
		}
	}
	if n.Circle.Unit, err = oneOf(&p.c, "m", "km", "mi", "ft"); err != nil {
		return fmt.Errorf("Unknown distance unit %s", shown(p.c.next()))
	}
	return p.addFilter(name, n)
}

func (p *requestParser) addFilter(name string, n *query.Node) error {
	if p.filters = append(p.filters, filter{name, n}); len(p.filters) > maxFilters {
		return fmt.Errorf("A request is limited to %d filters", maxFilters)
	}
	return nil
}

func plainNode(kind query.Kind, children ...*query.Node) *query.Node {
	return &query.Node{Kind: kind, Children: children, Mask: query.AllFields, Weight: 1, Slop: -1}
}

// bindFilter resolves the field name of a FILTER or GEOFILTER and returns its query node. In dialect 1, a field that
// is unknown or has the wrong type matches nothing instead of causing an error.
func (p *requestParser) bindFilter(f filter) (*query.Node, error) {
	field := p.Definition.Field(f.name)
	n := f.node
	isGeo := f.node.Kind == query.Geo
	switch {
	case field != nil && field.Type == NumericField && !isGeo:
	case field != nil && field.Type == GeoField && isGeo:
		if math.Abs(n.Circle.Longitude) > 180 || math.Abs(n.Circle.Latitude) > 90 {
			return nil, errors.New("Invalid GeoFilter lat/lon")
		}
		if n.Circle.Radius <= 0 {
			return nil, errors.New("Invalid GeoFilter radius")
		}
	case p.Dialect == 1:
		return plainNode(query.None), nil
	case field == nil && isGeo:
		return nil, fmt.Errorf("Unknown Field, field: %s", shown(f.name))
	case field == nil:
		return nil, fmt.Errorf("Unknown Field '%s'", shown(f.name))
	case isGeo:
		return nil, fmt.Errorf("Field is not a geo field, field: %s", shown(f.name))
	default:
		return nil, fmt.Errorf("Field is not a numeric field, field: %s", shown(f.name))
	}

	n.Field = &p.Definition.queryFields[field.position]
	return n, nil
}
