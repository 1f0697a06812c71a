package core

import (
	"strings"
	"testing"
)

// The sign of 0/0 differs between x86 and ARM, and a script can store the packed bytes.
func TestPackedNaNHasOneForm(t *testing.T) {
	n := newNode(t)
	for _, nan := range []string{"0/0", "-(0/0)"} {
		script := "return struct.pack('>df', " + nan + ", " + nan + ") .. cmsgpack.pack(" + nan + ")"
		const double = "\xff\xf8\x00\x00\x00\x00\x00\x00"
		got := n.do([][]byte{[]byte("EVAL"), []byte(script), []byte("0")})
		if want := double + "\xff\xc0\x00\x00\xcb" + double; !strings.Contains(got, want) {
			t.Errorf("%s is packed as %q, want %q", nan, got, want)
		}
	}
}
