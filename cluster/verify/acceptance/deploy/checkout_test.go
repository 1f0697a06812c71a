package deploy

import (
	"path/filepath"
	"testing"
)

// Git for Windows sets core.autocrlf. The binary embeds text files, and the image compat runs a script.
func TestCheckoutWithAutocrlfKeepsLineEnds(t *testing.T) {
	need(t, "git")
	source, checkout := t.TempDir(), t.TempDir()
	write(t, filepath.Join(source, ".gitattributes"), read(t, module+"/.gitattributes"))
	names := []string{"commands.txt", "console.html", "docker-entrypoint.sh", "Dockerfile", "main.go"}
	const text = "first\nsecond\n"
	for _, name := range names {
		write(t, filepath.Join(source, name), text)
	}

	run(t, "git", "-C", source, "init", "--quiet")
	run(t, "git", "-C", source, "add", ".")
	run(t, "git", "-C", source, "-c", "core.autocrlf=true", "checkout-index", "--all", "--prefix", checkout+"/")
	for _, name := range names {
		if got := read(t, filepath.Join(checkout, name)); got != text {
			t.Errorf("%s is checked out as %q, want %q", name, got, text)
		}
	}
}
