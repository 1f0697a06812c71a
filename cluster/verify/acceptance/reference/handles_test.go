package reference

import (
	"fmt"
	"go/format"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

// TestDirectiveHandles generates the handle of each directive from its row, so that the handle's type is that of the
// value. A directive without an effect gets no handle, which keeps code from reading it.
func TestDirectiveHandles(t *testing.T) {
	var source strings.Builder
	fmt.Fprintf(&source, "// Code generated from table.go by %q. DO NOT EDIT.\n\n", updateCommand)
	source.WriteString("package config\n\n// These are the handles of the directives that have an effect.\nvar (\n")
	for _, d := range config.Table() {
		// DBMaxmemory returns the handles of the databases' limits.
		isDBLimit := strings.HasSuffix(d.Name, "-maxmemory") && strings.HasPrefix(d.Name, "db")
		if d.Doc != "" && !isDBLimit || slices.Contains(onlyReported[handlesPath], d.Name) {
			fmt.Fprintf(&source, "%s = Handle[%s]{%q}\n", handleName(d.Name), valueTypes[d.Kind], d.Name)
		}
	}
	source.WriteString(")\n")

	formatted, err := format.Source([]byte(source.String()))
	if err != nil {
		t.Fatal(err)
	}
	checkGenerated(t, handlesPath, string(formatted))
}

const handlesPath = "resp/config/handles.go"

var valueTypes = map[config.Kind]string{
	config.String: "string", config.Enum: "string", config.Bool: "bool", config.Words: "[]string",
	config.Int: "int64", config.Bytes: "int64", config.Octal: "int64",
}

var initialisms = strings.Fields("acl aof bf ca hll http idmp io ip json lfu rest tcp thp tls")

// handleName returns the Go name for a directive, such as TLSPort for tls-port.
func handleName(directive string) string {
	words := strings.Split(directive, "-")
	for i, word := range words {
		if slices.Contains(initialisms, word) {
			words[i] = strings.ToUpper(word)
		} else {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}
