package remedies

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

func TestEachFindingHasACase(t *testing.T) {
	kinds := health.Kinds()
	for _, kind := range kinds {
		if !slices.ContainsFunc(cases, func(c remedyCase) bool { return c.kind == string(kind) }) {
			t.Errorf("the finding %s has no case", kind)
		}
	}
	for _, c := range cases {
		for _, kind := range slices.Concat(c.beside, []string{c.kind}) {
			if !slices.Contains(kinds, health.Kind(kind)) {
				t.Errorf("the case %s/%s names the unknown finding %s", c.kind, c.name, kind)
			}
		}
	}
}

// This lint notices a new action without starting a node. A known action that a further finding prints fails the cases
// of that finding instead (scene.requireCases).
func TestEachActionIsCarriedOut(t *testing.T) {
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile(filepath.Join(root, "resp", "health", "finding.go"))
	if err != nil {
		t.Fatal(err)
	}

	var declared, carriedOut []health.Action
	for _, match := range regexp.MustCompile(`Action = "(.*?)"`).FindAllSubmatch(source, -1) {
		declared = append(declared, health.Action(match[1]))
	}
	for _, c := range cases {
		carriedOut = append(carriedOut, c.actions...)
	}
	slices.Sort(declared)
	slices.Sort(carriedOut)
	if carriedOut = slices.Compact(carriedOut); !slices.Equal(declared, carriedOut) {
		t.Errorf("package health has the actions\n%s, but the cases carry out\n%s", declared, carriedOut)
	}
}
