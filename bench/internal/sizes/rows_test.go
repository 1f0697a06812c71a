package sizes

import (
	"strings"
	"testing"
)

// The benchmark divides memory by the number of elements, so each key must get exactly Row.Elements distinct elements.
func TestRequestsFillEachKey(t *testing.T) {
	for _, row := range Rows() {
		if row.Elements%row.perRequest != 0 {
			t.Errorf("%s: requests of %d elements do not add up to %d", row.Name, row.perRequest, row.Elements)
		}
	}
	row := Row{Elements: 4, command: "ADD KEY COUNT", element: "<5>", perRequest: 2}
	got := strings.ReplaceAll(string(row.requests(7)(nil, 3)), "\r\n", " ")
	if want := "*5 $3 ADD $16 key:100000000008 $1 2 $5 e34xx $5 e35xx "; got != want {
		t.Errorf("the request is %q, want %q", got, want)
	}
}
