package web

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// The page would show a dash for a field that no node reports.
func TestPageReadsOnlyFieldsThatNodesReport(t *testing.T) {
	files, err := filepath.Glob("js/*.js")
	if err != nil {
		t.Fatal(err)
	}
	fieldName := regexp.MustCompile(`\bfields\.([a-z_]+)\b|Column\('[^']*', '(\w+)'`)
	seen := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range fieldName.FindAllStringSubmatch(string(text), -1) {
			seen++
			if name := match[1] + match[2]; report.ParseMember([]string{name, "1"}).Unknown != nil {
				t.Errorf("%s reads the field %s, which package report lacks", file, name)
			}
		}
	}
	if seen < 20 {
		t.Errorf("the check has seen only %d fields", seen)
	}
}
