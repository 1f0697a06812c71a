package acl

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// The test runs itself under strace, because only the system calls show whether a file would survive a power loss.
func TestWriteFileSyncsTheFileAndItsDirectory(t *testing.T) {
	const pathVariable = "TRACED_ACL_FILE"
	if path := os.Getenv(pathVariable); path != "" {
		if err := WriteFile(path, []string{"user app off"}); err != nil {
			t.Fatal(err)
		}
		return
	}
	if err := exec.Command("strace", "true").Run(); err != nil {
		t.Skipf("strace is not usable: %v", err)
	}

	traced := exec.Command("strace", "-f", "-e", "trace=fsync,/^rename", os.Args[0], "-test.run=^"+t.Name()+"$")
	traced.Env = append(os.Environ(), pathVariable+"="+filepath.Join(t.TempDir(), "users.acl"))
	calls, err := traced.CombinedOutput()
	if err != nil || !regexp.MustCompile(`(?s)fsync\(.*rename.*users\.acl".*fsync\(`).Match(calls) {
		t.Errorf("want an fsync before and after the rename (%v):\n%s", err, calls)
	}
}
