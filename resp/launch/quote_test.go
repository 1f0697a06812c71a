package launch

import (
	"os/exec"
	"testing"
)

func TestShellReadsAQuotedWordAsItsText(t *testing.T) {
	if _, err := exec.LookPath("bash"); err != nil {
		t.Skip("the test needs bash")
	}
	for _, text := range []string{"", "a b", "$(echo x)", "it's", "[::1]:1", "é", "a\r\nb", "\x1b[2J'\\n", "\xffa", "\u202e1"} {
		word := Quote(text)
		got, err := exec.Command("bash", "-c", "printf '<%s>' "+word).Output()
		if err != nil || string(got) != "<"+text+">" || Printable(word) != word {
			t.Errorf("%q is quoted as %q, which bash reads as %q: %v", text, word, got, err)
		}
	}
}

func TestPrintable(t *testing.T) {
	const text = "é \x1b[2J\r\n\u009b\xff"
	if got, want := Printable(text), `é \x1b[2J\x0d\x0a\xc2\x9b\xff`; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, want := PrintableLines(text), `é \x1b[2J\x0d`+"\n"+`\xc2\x9b\xff`; got != want {
		t.Errorf("got the lines %q, want %q", got, want)
	}
}
