package load

import "testing"

func TestDeprecatedAPIEncodesRequests(t *testing.T) {
	got := append(AppendKey([]byte("*3\r\n$3\r\nSET\r\n"), 123), Value(2)...)
	if want := Fixed("SET", "key:000000000123", "xx")(nil, nil); string(got) != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
