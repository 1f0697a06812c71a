package manual

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// module is the root directory of the module.
const module = "../../../.."

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// page is a parsed Markdown file.
type page struct {
	path   string   // relative to the module's root
	prose  []string // the file's lines, with code blocks and test instructions replaced by empty lines
	blocks []block
}

// block is a fenced code block of the manual, with the test instructions that precede it. A setup instruction becomes a
// separate sh block, and a follow instruction becomes a block without text.
type block struct {
	place        string // file:line
	language     string
	text         string
	instructions map[string]string
	sections     []string // the anchors of the enclosing headings, from the title downward
}

func (b block) has(instruction string) bool {
	_, ok := b.instructions[instruction]
	return ok
}

func (b block) isSkipped() bool { return b.has("not run") || b.has("run by") }

// needsMachine reports whether TestShellBlocks runs the block.
func (b block) needsMachine() bool {
	return !b.isSkipped() && (b.language == "sh" || b.language == "console" || b.has("file") || b.has("append"))
}

// name returns the page's name as a subtest, such as operate-tls.
func (p page) name() string {
	return strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(p.path, "docs/"), ".md"), "/", "-")
}

// markdownFiles returns the paths of all *.md files of the module, except those that tools have downloaded or written.
func markdownFiles(t *testing.T) (paths []string) {
	must(t, fs.WalkDir(os.DirFS(module), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != "." && d.Name()[0] == '.',
			d.Name() == "node_modules", path == "dist", path == "bench/out":
			if d.IsDir() {
				return fs.SkipDir
			}
		case strings.HasSuffix(path, ".md"):
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

func isPage(path string) bool { return path == "README.md" || strings.HasPrefix(path, "docs/") }

func readPages(t *testing.T) (pages []page) {
	for _, path := range markdownFiles(t) {
		if !isPage(path) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(module, path))
		must(t, err)
		p, err := parsePage(path, string(text))
		if err != nil {
			t.Error(err)
		}
		pages = append(pages, p)
	}
	return pages
}

var (
	fenceLine   = regexp.MustCompile("^( *)(```+)(.*)$")
	commentLine = regexp.MustCompile(`^ *<!-- *(.*?) *-->$`)
)

func parsePage(path, text string) (page, error) {
	p := page{path: path, prose: strings.Split(text, "\n")}
	comment := ""
	var sections []string
	for i := 0; i < len(p.prose); i++ {
		place := fmt.Sprint(path, ":", i+1)
		if m := heading.FindStringSubmatch(p.prose[i]); m != nil {
			parents := min(strings.Index(m[0], " ")-1, len(sections))
			sections = append(slices.Clone(sections[:parents]), anchorOf(m[1]))
		}

		if m := commentLine.FindStringSubmatch(p.prose[i]); m != nil {
			before, commands, isSetup := strings.Cut(m[1], "setup:")
			p.prose[i] = ""
			comment = before
			if !isSetup && !strings.HasPrefix(comment, "follow:") {
				continue
			}

			all, err := parseInstructions(comment)
			if err != nil {
				return p, fmt.Errorf("%s: %w", place, err)
			}
			precedesBlock := i+1 < len(p.prose) && fenceLine.MatchString(p.prose[i+1])
			if isSetup && precedesBlock {
				maps.DeleteFunc(all, func(name, _ string) bool { return name != "on" && name != "one at a time" })
			}
			p.blocks = append(p.blocks, block{place, "sh", commands, all, sections})
			continue
		}

		if m := fenceLine.FindStringSubmatch(p.prose[i]); m != nil {
			instructions, err := parseInstructions(comment)
			if err != nil {
				return p, fmt.Errorf("%s: %w", place, err)
			}
			length := slices.Index(p.prose[i+1:], m[1]+m[2])
			if length < 0 {
				return p, fmt.Errorf("%s: the block has no closing fence at the same indentation", place)
			}
			b := block{place: place, language: m[3], instructions: instructions, sections: sections}
			for _, line := range p.prose[i+1 : i+1+length] {
				b.text += strings.TrimPrefix(line, m[1]) + "\n"
			}
			p.blocks = append(p.blocks, b)
			clear(p.prose[i : i+length+2])
		}
		comment = ""
	}
	return p, nil
}

var instructionNames = []string{
	"not run", "run by", "on", "one at a time", "background", "retry", "file", "append", "varies", "node",
	"main step", "verification", "follow", "only",
}

func parseInstructions(comment string) (map[string]string, error) {
	all := map[string]string{}
	for part := range strings.SplitSeq(comment, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), ":")
		if name == "" {
			continue
		}
		if !slices.Contains(instructionNames, name) {
			return nil, fmt.Errorf("unknown instruction %q: see cluster/verify/acceptance/manual/doc.go", name)
		}
		all[name] = strings.TrimSpace(value)
	}
	return all, nil
}

// exchange is one command of a transcript, and the output that the page shows for it.
type exchange struct{ command, output string }

// exchanges splits a transcript at the lines that begin with the prompt.
func (b block) exchanges(prompt string) (all []exchange, err error) {
	isContinued := false
	for line := range strings.Lines(b.text) {
		command, isCommand := strings.CutPrefix(line, prompt)
		switch {
		case isContinued:
			all[len(all)-1].command += line
		case isCommand:
			all = append(all, exchange{command: command})
		case len(all) == 0:
			return nil, fmt.Errorf("%s: a %s block must begin with %q", b.place, b.language, prompt)
		default:
			all[len(all)-1].output += line
		}
		isContinued = (isContinued || isCommand) && strings.HasSuffix(line, "\\\n")
	}
	return all, nil
}

func TestParsePage(t *testing.T) {
	p, err := parsePage("p.md", "# Text\n  <!-- on: fox1; retry; setup: a; b -->\n"+
		"  ```console\n  $ c \\\n  d\n  e\n  ```\n")
	must(t, err)
	want := "[{p.md:2 sh  a; b map[on:fox1] [text]} {p.md:3 console $ c \\\nd\ne\n map[on:fox1 retry:] [text]}]"
	if got := fmt.Sprint(p.blocks); got != want || strings.Join(p.prose, "") != "# Text" {
		t.Fatalf("got the blocks %q and the prose %q", got, p.prose)
	}
	if got, err := p.blocks[1].exchanges("$ "); err != nil || !slices.Equal(got, []exchange{{"c \\\nd\n", "e\n"}}) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, bad := range []string{"```sh\n", "<!-- skip -->\n```sh\n```\n"} {
		if _, err := parsePage("p.md", bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}
