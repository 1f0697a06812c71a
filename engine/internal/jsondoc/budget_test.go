package jsondoc

import (
	"strings"
	"testing"
)

// After printing a long string, the printer reserves room for later values. That reservation must not copy the string
// again.
func TestLongStringIsAllocatedOnce(t *testing.T) {
	for _, size := range []int{100 << 10, 300 << 10, 4 << 20} {
		doc, err := Parse([]byte(`{"s":"` + strings.Repeat("x", size) + `"}`))
		if err != nil {
			t.Fatal(err)
		}
		p := Printer{Budget: &Budget{Limit: stepsMax}}
		p.Value(doc)
		if p.Err != nil || len(p.Text) != size+8 || cap(p.Text) > size+56<<10 {
			t.Errorf("a string of %d bytes: %d bytes with room for %d, %v", size, len(p.Text), cap(p.Text), p.Err)
		}
	}
}

// Some JSON operations count no steps against their budget. They must still yield in proportion to the size of the
// document.
func TestWorkWithoutStepsYields(t *testing.T) {
	const elements = 200_000
	doc, err := Parse([]byte("[" + strings.Repeat("[0],", elements/2) + "0]"))
	var path Path
	if err == nil {
		err = path.Parse([]byte("$..*"))
	}
	if err != nil {
		t.Fatal(err)
	}
	yields := 0
	budget := Budget{Limit: stepsMax, Yield: func(int) { yields++ }}
	expect := func(work string, least int) {
		t.Helper()
		if yields < least {
			t.Errorf("%s: %d yields, want at least %d", work, yields, least)
		}
		yields = 0
	}
	const megabyte = 1 << 20
	var f Finder
	if err := f.Locate(&path, doc, &budget); err != nil {
		t.Fatal(err)
	}
	expect("growth of the matches", f.Bytes()/megabyte)
	f.KeepOutermost(&path)
	expect("KeepOutermost", 2*elements/pauseSteps)
	f.InnerFirst(nil)
	expect("InnerFirst", elements/2/pauseSteps)
	p := Printer{Budget: &budget, Indent: []byte("                ")}
	p.Value(doc)
	if p.Err != nil {
		t.Fatal(p.Err)
	}
	expect("growth of the text", len(p.Text)/megabyte)
}
