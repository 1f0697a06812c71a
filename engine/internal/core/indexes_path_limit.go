package core

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search"
)

// pathVisitsMax limits how often all JSON paths of a new index together may visit one value, because each write of a
// document repeats that work, and cannot be killed. The largest schema of plain paths needs half of the limit.
const pathVisitsMax = 2048

// checkPathVisits returns an error if the paths of an index exceed pathVisitsMax. The error names the most expensive
// path. Stored definitions are not checked, because older versions had no such limit.
func checkPathVisits(d *search.Definition) error {
	if !d.JSON {
		return nil
	}

	var total, worstVisits int64
	var worstPath string
	for _, text := range d.Paths {
		path := pathOrNil(text)
		if path == nil {
			continue
		}
		visits := int64(path.Visits())
		total += visits
		if visits > worstVisits {
			worstPath, worstVisits = text, visits
		}
	}

	if total <= pathVisitsMax {
		return nil
	}
	return fmt.Errorf("with the path '%.256s', the paths of the index exceed the limit of %d visits to one JSON value: "+
		"use at most one '..' in a path, fewer unions, and only definite paths after '$' in a filter",
		worstPath, pathVisitsMax)
}

// checkAddedPaths returns an error if the JSON paths that FT.ALTER adds exceed pathVisitsMax. args are the arguments
// after the index's name. The index's definition is unknown here, so the new fields are parsed as the schema of a dummy
// JSON index. Other mistakes in the arguments are left to the command.
func checkAddedPaths(args [][]byte) error {
	addPosition := slices.IndexFunc(args, func(arg []byte) bool { return EqualFold(arg, "add") })
	createArgs := append(bytes.Fields([]byte("added ON JSON SCHEMA")), args[addPosition+1:]...)
	d, err := search.ParseCreate(createArgs, nil)
	if err != nil {
		return nil
	}
	return checkPathVisits(d)
}
