package node

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestDocListsEachFile(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(doc), "// # Files")
	listed := []string{"doc.go"}
	for _, m := range regexp.MustCompile(`\b(\w+\.go)\b`).FindAllStringSubmatch(section, -1) {
		listed = append(listed, m[1])
	}
	files, err := filepath.Glob("*.go")
	files = slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
	slices.Sort(listed)
	if err != nil || !slices.Equal(listed, files) {
		t.Errorf("doc.go lists\n%v, and there are\n%v: %v", listed, files, err)
	}
}
