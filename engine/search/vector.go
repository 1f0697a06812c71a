package search

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	maxVectorBytes  = 512 << 20 // no larger value can be stored
	leastTraining   = 1024
	defaultTraining = 10 * leastTraining
)

// Vector has the parameters of a vector field. Words are in capitals, as FT.INFO shows them.
type Vector struct {
	Algorithm string // FLAT, HNSW or SVS-VAMANA
	Type      string // of an element, such as FLOAT32
	Dim       int64
	Metric    string // L2, IP or COSINE

	M, EFConstruction, EFRuntime int64 // of HNSW
	Epsilon                      float64

	GraphMaxDegree, ConstructionWindow, SearchWindow int64 // of SVS-VAMANA
	Compression                                      string
	TrainingThreshold, ReducedDim                    int64
}

var elementBytes = map[string]int64{"FLOAT64": 8, "FLOAT32": 4, "FLOAT16": 2, "BFLOAT16": 2, "INT8": 1, "UINT8": 1}

var compressions = []string{"LVQ8", "LVQ4", "LVQ4x4", "LVQ4x8", "LeanVec4x8", "LeanVec8x8"}

// Bytes returns the length of one vector in a hash.
func (v *Vector) Bytes() int64 { return v.Dim * elementBytes[v.Type] }

// parseVector parses "algorithm count name value ..." after the field type VECTOR. count includes names and values.
func parseVector(c *cursor) (*Vector, error) {
	v := &Vector{}
	var err error
	if v.Algorithm, err = oneOf(c, "FLAT", "HNSW", "SVS-VAMANA"); err != nil {
		return nil, badArguments("vector similarity algorithm", err)
	}
	switch v.Algorithm {
	case "HNSW":
		v.M, v.EFConstruction, v.EFRuntime, v.Epsilon = 16, 200, 10, 0.01
	case "SVS-VAMANA":
		v.GraphMaxDegree, v.ConstructionWindow, v.SearchWindow, v.Epsilon = 32, 200, 10, 0.01
	}

	count, err := c.integer(0)
	if err != nil {
		return nil, badArguments("vector similarity number of parameters", err)
	}
	if count%2 != 0 {
		how := "as algorithm parameters (should"
		if v.Algorithm == "HNSW" {
			how = "(as algorithm parameters should"
		}
		return nil, fmt.Errorf("Bad number of arguments for vector similarity index: got %d but expected even number "+
			"%s be submitted as named arguments)", count, how)
	}

	for read := int64(0); read < count; read += 2 {
		if c.left() == 0 {
			return nil, fmt.Errorf("Expected %d parameters but got %d", count, read)
		}
		if err := v.parseParameter(c); err != nil {
			return nil, err
		}
	}
	return v, v.finish()
}

// parseParameter parses one name and value of a VECTOR field. A case that begins with v.Algorithm applies to every
// algorithm.
func (v *Vector) parseParameter(c *cursor) (err error) {
	name, written := c.keyword(), c.next()
	switch v.Algorithm + " " + name {
	case v.Algorithm + " TYPE":
		v.Type, err = oneOf(c, "FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8")
		isSupported := v.Algorithm != "SVS-VAMANA" || v.Type == "FLOAT16" || v.Type == "FLOAT32"
		if err == nil && !isSupported {
			return errors.New("Not supported data type is given. Expected: FLOAT16, FLOAT32")
		}
	case v.Algorithm + " DIM":
		v.Dim, err = c.integer(1)
	case v.Algorithm + " DISTANCE_METRIC":
		v.Metric, err = oneOf(c, "L2", "IP", "COSINE")
	case "FLAT INITIAL_CAP", "HNSW INITIAL_CAP":
		_, err = c.integer(0)
	case "FLAT BLOCK_SIZE":
		_, err = c.integer(1)
	case "HNSW M":
		v.M, err = c.integer(1)
	case "HNSW EF_CONSTRUCTION":
		v.EFConstruction, err = c.integer(1)
	case "HNSW EF_RUNTIME":
		v.EFRuntime, err = c.integer(1)
	case "HNSW EPSILON", "SVS-VAMANA EPSILON":
		if v.Epsilon, err = c.number(); v.Epsilon < 0 {
			err = errBounds
		}
	case "SVS-VAMANA GRAPH_MAX_DEGREE":
		v.GraphMaxDegree, err = c.integer(1)
	case "SVS-VAMANA CONSTRUCTION_WINDOW_SIZE":
		v.ConstructionWindow, err = c.integer(1)
	case "SVS-VAMANA SEARCH_WINDOW_SIZE":
		v.SearchWindow, err = c.integer(1)
	case "SVS-VAMANA COMPRESSION":
		v.Compression, err = oneOf(c, compressions...)
	case "SVS-VAMANA REDUCE":
		v.ReducedDim, err = c.integer(1)
	case "SVS-VAMANA TRAINING_THRESHOLD":
		if v.TrainingThreshold, err = c.integer(1); err == nil && v.TrainingThreshold < leastTraining {
			return fmt.Errorf("Invalid TRAINING_THRESHOLD: cannot be lower than DEFAULT_BLOCK_SIZE (%d)", leastTraining)
		}
	default:
		return fmt.Errorf("Bad arguments for algorithm %s: %s", v.Algorithm, shown(written))
	}
	return badArguments("vector similarity "+v.Algorithm+" index `"+name+"`", err)
}

// finish checks the parameters together, and sets the defaults that depend on others.
func (v *Vector) finish() error {
	missing := func(name string) error {
		return fmt.Errorf("Missing mandatory parameter: cannot create %s index without specifying %s argument",
			v.Algorithm, name)
	}

	isLean := strings.HasPrefix(v.Compression, "LeanVec")
	switch {
	case v.Type == "":
		return missing("TYPE")
	case v.Dim == 0:
		return missing("DIM")
	case v.Metric == "":
		return missing("DISTANCE_METRIC")
	case v.Compression == "" && v.TrainingThreshold > 0:
		return errors.New("TRAINING_THRESHOLD is irrelevant when compression was not requested")
	case !isLean && v.ReducedDim > 0:
		return errors.New("REDUCE is irrelevant when compression is not of type LeanVec")
	case v.Dim > maxVectorBytes/elementBytes[v.Type]:
		return fmt.Errorf("Vector index element size exceeded maximum size allowed by server limit which is %d",
			maxVectorBytes)
	}

	if v.Compression != "" && v.TrainingThreshold == 0 {
		v.TrainingThreshold = defaultTraining
	}
	if isLean && v.ReducedDim == 0 {
		v.ReducedDim = v.Dim / 2
	}
	return nil
}

// oneOf consumes the next argument if it equals one of words, ignoring case, and returns that entry of words.
func oneOf(c *cursor, words ...string) (string, error) {
	if c.left() == 0 {
		return "", errNoArgument
	}
	if i := slices.IndexFunc(words, c.take); i >= 0 {
		return words[i], nil
	}
	return "", errUnknown
}
