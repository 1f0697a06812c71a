package search

// Map is a part of a reply that has names and values in turn. It is a map in RESP3 and an array in RESP2.
type Map []any

// Info returns the entries of FT.INFO that follow from the definition: index_name, index_options, index_definition
// and attributes. Values are of the types string, int64, float64, []any and Map.
func (d *Definition) Info(resp3 bool) Map {
	options := flags(mark{d.NoFreqs, "NOFREQS"}, mark{d.NoFields, "NOFIELDS"}, mark{d.NoOffsets, "NOOFFSETS"},
		mark{d.NoHighlight, "NOHL"}, mark{d.MaxTextFields, "MAXTEXTFIELDS"})
	attributes := make([]any, len(d.Fields))
	for i := range d.Fields {
		attributes[i] = d.Fields[i].info(resp3)
	}
	return Map{"index_name", d.Name, "index_options", options, "index_definition", d.rules(), "attributes", attributes}
}

// rules returns the index definition that FT.INFO shows, as alternating names and values.
func (d *Definition) rules() Map {
	prefixes := make([]any, len(d.Prefixes))
	for i, prefix := range d.Prefixes {
		prefixes[i] = prefix
	}
	m := Map{"key_type", "HASH", "prefixes", prefixes}
	if d.JSON {
		m[1] = "JSON"
	}
	add := func(isShown bool, name string, value any) {
		if isShown {
			m = append(m, name, value)
		}
	}
	add(d.Filter != "", "filter", d.Filter)
	add(d.Language != 0, "default_language", d.Language.String())
	add(d.LanguageField != "", "language_field", d.LanguageField)
	add(d.Score != 0, "default_score", d.Score)
	add(d.ScoreField != "", "score_field", d.ScoreField)
	add(d.PayloadField != "", "payload_field", d.PayloadField)
	add(d.IndexAll, "indexes_all", "true")
	add(!d.IndexAll, "indexes_all", "false")
	return m
}

// info returns the description of the field in FT.INFO. The result is a Map in RESP3. In RESP2 it is a list, because
// the flags are appended without a name.
func (f *Field) info(resp3 bool) any {
	m := Map{"identifier", f.Path, "attribute", f.Name, "type", f.Type.String()}
	switch {
	case f.Type == TextField:
		m = append(m, "WEIGHT", f.Weight)
	case f.Type == TagField && f.Separator == 0:
		m = append(m, "SEPARATOR", "")
	case f.Type == TagField:
		m = append(m, "SEPARATOR", string([]byte{f.Separator}))
	case f.Type == ShapeField && f.Flat:
		m = append(m, "coord_system", "FLAT")
	case f.Type == ShapeField:
		m = append(m, "coord_system", "SPHERICAL")
	case f.Type == VectorField:
		m = append(m, f.Vector.info()...)
	}
	set := flags(mark{f.CaseSensitive, "CASESENSITIVE"}, mark{f.Sortable, "SORTABLE"}, mark{f.Unnormalized, "UNF"},
		mark{f.NoStem, "NOSTEM"}, mark{f.NoIndex, "NOINDEX"}, mark{f.SuffixTrie, "WITHSUFFIXTRIE"},
		mark{f.IndexEmpty, "INDEXEMPTY"}, mark{f.IndexMissing, "INDEXMISSING"})
	if resp3 {
		return append(m, "flags", set)
	}
	return append([]any(m), set...)
}

func (v *Vector) info() Map {
	m := Map{"algorithm", v.Algorithm, "data_type", v.Type, "dim", v.Dim, "distance_metric", v.Metric}
	switch v.Algorithm {
	case "HNSW":
		m = append(m, "M", v.M, "ef_construction", v.EFConstruction)
	case "SVS-VAMANA":
		m = append(m, "graph_max_degree", v.GraphMaxDegree, "construction_window_size", v.ConstructionWindow)
		if v.Compression == "" {
			return append(m, "compression", "NO_COMPRESSION")
		}
		m = append(m, "compression", v.Compression, "training_threshold", v.TrainingThreshold)
		if v.ReducedDim > 0 {
			m = append(m, "reduced_dim", v.ReducedDim)
		}
	}
	return m
}

// mark is a flag that FT.INFO may show.
type mark struct {
	isSet bool
	name  string
}

// flags returns the names of the given flags whose isSet is true.
func flags(all ...mark) []any {
	names := []any{}
	for _, f := range all {
		if f.isSet {
			names = append(names, f.name)
		}
	}
	return names
}
