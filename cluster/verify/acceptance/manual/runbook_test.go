package manual

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// exampleHosts are the nodes of docs/operate/production.md, as its commands and instructions list them.
const exampleHosts = "fox1 fox2 fox3"

// readRunbooks returns the pages of the manual, and those in testdata.
func readRunbooks(t *testing.T) []page {
	pages := readPages(t)
	paths, err := filepath.Glob("testdata/*.runbook")
	must(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		must(t, err)
		p, err := parsePage(path, string(text))
		must(t, err)
		pages = append(pages, p)
	}
	return pages
}

// shellBlocks returns the blocks that run on the page's machines, including the blocks that its follow instructions
// include from other pages.
func (p page) shellBlocks(t *testing.T, pages []page) []block { return p.sectionBlocks(t, pages, "") }

// sectionBlocks returns the shellBlocks of the section with the given anchor, or all of them for an empty anchor.
func (p page) sectionBlocks(t *testing.T, pages []page, anchor string) (all []block) {
	for _, b := range p.blocks {
		if anchor != "" && !slices.Contains(b.sections, anchor) {
			continue
		}

		if b.has("follow") {
			all = append(all, p.followedBlocks(t, pages, b)...)
		} else if b.needsMachine() {
			all = append(all, b)
		}
	}
	return all
}

// followedBlocks returns the blocks of the section that a follow instruction names.
func (p page) followedBlocks(t *testing.T, pages []page, follow block) (all []block) {
	file, anchor, _ := strings.Cut(follow.instructions["follow"], "#")
	target := slices.IndexFunc(pages, func(other page) bool { return other.path == "docs/operate/"+file })
	if target < 0 {
		t.Fatalf("%s: there is no page %s", follow.place, file)
	}

	hosts := strings.NewReplacer(exampleHosts, cmp.Or(follow.instructions["on"], exampleHosts))
	for _, b := range pages[target].sectionBlocks(t, pages, anchor) {
		if !strings.Contains(b.text, follow.instructions["only"]) {
			continue
		}

		b.text = hosts.Replace(b.text)
		b.instructions = maps.Clone(b.instructions)
		b.instructions["on"] = hosts.Replace(b.instructions["on"])

		// Drop these instructions, because the included page has its own test for omitted steps.
		delete(b.instructions, "main step")
		delete(b.instructions, "verification")
		if text, ok := follow.instructions["main step"]; ok && strings.Contains(b.text, text) {
			b.instructions["main step"] = text
		}
		all = append(all, b)
	}

	if len(all) == 0 {
		t.Fatalf("%s: %s has no blocks below #%s", follow.place, file, anchor)
	}
	return all
}

// omission is a run of a page in which the operator leaves out one main step.
type omission struct {
	section      string  // the anchor of the runbook
	before       []block // the blocks before the main step
	after        []block // the rest of the main step's block, and the blocks up to the verification
	verification block
}

// omissions returns one omission for each main step among the blocks of a page.
func omissions(t *testing.T, blocks []block) (all []omission) {
	for i, b := range blocks {
		if !b.has("main step") {
			continue
		}

		later := blocks[i+1:]
		end := slices.IndexFunc(later, func(b block) bool { return b.has("verification") })
		if end < 0 {
			t.Fatalf("%s: no verification follows the main step", b.place)
		}

		isOmitted := func(line string) bool { return strings.Contains(line, b.instructions["main step"]) }
		b.text = strings.Join(slices.DeleteFunc(slices.Collect(strings.Lines(b.text)), isOmitted), "")
		all = append(all, omission{
			section:      b.sections[len(b.sections)-1],
			before:       blocks[:i],
			after:        append([]block{b}, later[:end]...),
			verification: later[end],
		})
	}
	return all
}

func TestMainStepsAndVerificationsArePaired(t *testing.T) {
	pages := readRunbooks(t)
	for _, p := range pages {
		isTested := map[string]bool{}
		for _, o := range omissions(t, p.shellBlocks(t, pages)) {
			isTested[o.verification.place] = true
		}

		for _, b := range p.blocks {
			if b.has("verification") && !isTested[b.place] {
				t.Errorf("%s: no main step precedes the verification", b.place)
			}
		}
	}
}
