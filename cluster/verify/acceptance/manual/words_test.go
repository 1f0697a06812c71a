package manual

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

// Only the manual's code blocks are executed, so without this test a removed flag could stay in the prose unnoticed.
func TestFlagsInProseExist(t *testing.T) {
	known := []string{"help", "version"}
	for _, p := range config.New().Get(func(string) bool { return true }) {
		known = append(known, p.Name)
	}
	// This page is generated from the flags of the subcommands.
	reference, err := os.ReadFile(module + "/docs/reference/cli.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^  -([a-z-]+)`).FindAllSubmatch(reference, -1) {
		known = append(known, string(m[1]))
	}

	flag := regexp.MustCompile("[ `]--([a-z][a-z-]+)")
	for _, p := range readPages(t) {
		if p.path != "README.md" && !regexp.MustCompile(`^docs/(operate|concepts|tutorial)`).MatchString(p.path) {
			continue // The other pages are generated, or mention the flags of many other programs.
		}
		for i, line := range p.prose {
			for _, m := range flag.FindAllStringSubmatch(withoutOtherPrograms(line), -1) {
				if !slices.Contains(known, m[1]) {
					t.Errorf("%s:%d: --%s is neither a directive nor a known flag", p.path, i+1, m[1])
				}
			}
		}
	}
}

// withoutOtherPrograms removes the code spans that start with neither a flag nor foxtail, such as `redis-cli --rdb`.
func withoutOtherPrograms(line string) string {
	return codeSpan.ReplaceAllStringFunc(line, func(span string) string {
		isOurs := strings.HasPrefix(span, "`-") || strings.HasPrefix(span, "`foxtail ")
		if isOurs {
			return span
		}
		return ""
	})
}

func TestEveryCodeBlockIsTestedOrExempt(t *testing.T) {
	allowed := regexp.MustCompile(`Docker|Kubernetes|cloud account`)
	prompt := regexp.MustCompile(`(?m)^(\$ [a-z]|> [A-Z])`)
	for _, p := range readPages(t) {
		for _, b := range p.blocks {
			isRun := slices.Contains([]string{"sh", "console", "redis"}, b.language)
			switch {
			case b.has("not run") && !allowed.MatchString(b.instructions["not run"]):
				t.Errorf("%s: only blocks that need Docker, Kubernetes or a cloud account may be left out", b.place)
			case b.has("run by") && (b.instructions["run by"] == "" || !exists(b.instructions["run by"])):
				t.Errorf("%s: the repository has no file %q", b.place, b.instructions["run by"])
			case b.language == "bash" || b.language == "shell" || !isRun && prompt.MatchString(b.text):
				t.Errorf("%s: mark the block as sh, console or redis, so that it is tested", b.place)
			}
		}
	}
}

// The manual's commands must access /backup as the service user. Root can use that directory on the test machines, but
// has no permissions on a default NFS export, so running the commands would not reveal the mistake.
func TestRootDoesNotUseTheBackupStorage(t *testing.T) {
	runsAsService := regexp.MustCompile(`runuser -u foxtail -- |foxtail control |foxtail init `).MatchString
	for _, p := range readPages(t) {
		for _, b := range p.blocks {
			for line := range strings.Lines(b.text) {
				isCommand := b.language == "sh" || strings.HasPrefix(line, "$ ")
				if isCommand && strings.Contains(line, " /backup/") && !runsAsService(line) {
					t.Errorf("%s: put runuser -u foxtail -- before the command: %s", b.place, line)
				}
			}
		}
	}
}
