package manual

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link        = regexp.MustCompile(`\[([^\]]*)\]\(([^)\s]+)\)`)
	codeSpan    = regexp.MustCompile("`[^`]*`")
	heading     = regexp.MustCompile(`^#+ +(.*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
	sourcePath  = regexp.MustCompile("`((?:engine|resp|cluster|bench|docs|\\.ci)/[A-Za-z0-9_./-]*)`")
)

// anchors returns the anchors that GitHub gives to the page's headings.
func (p page) anchors() map[string]bool {
	all, seen := map[string]bool{}, map[string]int{}
	for _, line := range p.prose {
		m := heading.FindStringSubmatch(line)
		if m == nil {
			continue
		}
		anchor := anchorOf(m[1])
		seen[anchor]++
		if seen[anchor] > 1 {
			anchor = fmt.Sprint(anchor, "-", seen[anchor]-1)
		}
		all[anchor] = true
	}
	return all
}

func anchorOf(title string) string {
	text := strings.ToLower(link.ReplaceAllString(title, "$1"))
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(text, ""), " ", "-")
}

func exists(file string) bool {
	_, err := os.Stat(filepath.Join(module, file))
	return err == nil
}

func TestLinksResolve(t *testing.T) {
	pages := readPages(t)
	anchors := map[string]map[string]bool{}
	for _, p := range pages {
		anchors[p.path] = p.anchors()
	}
	for _, p := range pages {
		for i, line := range p.prose {
			for _, m := range link.FindAllStringSubmatch(codeSpan.ReplaceAllString(line, ""), -1) {
				if strings.Contains(m[2], "://") {
					continue
				}
				file, anchor, hasAnchor := strings.Cut(m[2], "#")
				target := p.path
				if file != "" {
					target = path.Join(path.Dir(p.path), file)
				}
				if !exists(target) || strings.HasPrefix(target, "..") {
					t.Errorf("%s:%d: the repository has no %s", p.path, i+1, target)
				} else if hasAnchor && !anchors[target][anchor] {
					t.Errorf("%s:%d: %s has no heading #%s", p.path, i+1, target, anchor)
				}
			}
			for _, m := range sourcePath.FindAllStringSubmatch(line, -1) {
				if !exists(m[1]) && !strings.HasPrefix(m[1], "bench/out") { // the benchmark creates bench/out
					t.Errorf("%s:%d: the repository has no %s", p.path, i+1, m[1])
				}
			}
		}
	}
}

func TestContentsListEveryPage(t *testing.T) {
	readme, err := os.ReadFile(filepath.Join(module, "docs/README.md"))
	must(t, err)
	rows := strings.Join(regexp.MustCompile(`(?m)^\|.*`).FindAllString(string(readme), -1), "\n")
	for _, file := range markdownFiles(t) {
		page, isInDocs := strings.CutPrefix(file, "docs/")
		if isInDocs && page != "README.md" && !strings.Contains(rows, "]("+page+")") {
			t.Errorf("the table in docs/README.md lacks %s", file)
		}
	}
}

func TestAllPagesAreInDocs(t *testing.T) {
	for _, file := range markdownFiles(t) {
		if !isPage(file) {
			t.Errorf("%s belongs in docs/, where readers search", file)
		}
	}
}
