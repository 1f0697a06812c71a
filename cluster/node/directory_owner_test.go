package node

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestNodeOwnsItsBusPortOnlyAtAllAddresses(t *testing.T) {
	for flags, want := range map[string]bool{
		"--bind * -::*":  true,
		"--bind 0.0.0.0": true,
		"--bind ::":      true,
		"--bind * --cluster-announce-ip 10.0.0.1": true,

		"--bind 127.0.0.2":      false,
		"--bind ::1":            false,
		"--bind 127.0.0.2 -::*": false,
		"--bind * --cluster-announce-bus-port 7000": false, // Another node can announce that port too.
	} {
		cfg, err := config.Load(strings.Fields(flags), nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := ownsBusPort(cfg); got != want {
			t.Errorf("%s: got %v, want %v", flags, got, want)
		}
	}
}

func TestOnlyErrorsOfTheDataDirectoryAdviseChown(t *testing.T) {
	denied := func(path string) error { return &fs.PathError{Op: "open", Path: path, Err: syscall.EACCES} }
	for cause, wantsAdvice := range map[error]bool{
		denied("/srv/data/LOCK"):                true,
		denied("/srv/data/appendonlydir/a.aof"): true,
		denied("/srv/data"):                     true,
		denied("/srv"):                          true,
		&os.LinkError{Op: "rename", Old: "/srv/data/a", New: "/srv/data/b", Err: syscall.EPERM}: true,

		denied("/srv/data2/LOCK"): false,
		denied("/etc/tls.key"):    false,
		&fs.PathError{Op: "open", Path: "/srv/data/LOCK", Err: syscall.EROFS}: false,
		os.NewSyscallError("bind", syscall.EACCES):                            false,
	} {
		err := explainOwner(fmt.Errorf("start: %w", cause), "/srv/data/")
		hasAdvice := strings.Contains(err.Error(), fmt.Sprintf("chown -R %d /srv/data/", os.Geteuid()))
		if hasAdvice != wantsAdvice || !errors.Is(err, cause) {
			t.Errorf("%v: got %q, want the cause and advice: %v", cause, err, wantsAdvice)
		}
	}
}
