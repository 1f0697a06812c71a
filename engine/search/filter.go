package search

import "errors"

type expression struct{}

func parseExpression(string) (*expression, error) {
	return nil, errors.New("FILTER is not supported")
}

func (e *expression) bind(*Definition, func(string) int) {}

func (d *Definition) passesFilter([]byte, Document, *reading) bool { return true }
