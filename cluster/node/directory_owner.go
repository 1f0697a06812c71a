package node

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// ownsBusPort reports whether the node announces a bus port on which it listens at all addresses. Another node on this
// machine cannot have that port, so the port identifies the node's files in a shared data directory.
func ownsBusPort(cfg *config.Config) bool {
	isSpecific := func(b config.BindAddress) bool { return b.Host != "" && !net.ParseIP(b.Host).IsUnspecified() }
	return !slices.ContainsFunc(cfg.Binds(), isSpecific) && cfg.Announce().BusPort == cfg.BusPort()
}

// explainOwner appends the remedy to an error which says that the process may not use its data directory, as happens
// when a directory is mounted into a container. It returns other errors unchanged.
func explainOwner(err error, dir string) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}

	// The path is above the directory if the node cannot create the directory.
	path := pathOf(err)
	isOfDirectory := path != "" && (isWithin(path, dir) || isWithin(dir, path))
	if !isOfDirectory {
		return err
	}
	return fmt.Errorf("%w\nthe node runs as the user %d, who must own the data directory and its files: "+
		"run \"chown -R %[2]d %s\" as root, after creating the directory if it is missing. "+
		"For a container, run chown on the host's directory that is mounted there", err, os.Geteuid(),
		launch.Quote(dir))
}

// pathOf returns the file that an error is about, or "" if the error names none.
func pathOf(err error) string {
	if onePath, ok := errors.AsType[*fs.PathError](err); ok {
		return onePath.Path
	}
	if rename, ok := errors.AsType[*os.LinkError](err); ok {
		return rename.Old
	}

	// The error of an ACL file has Redis' text, which quotes the path.
	_, quoted, _ := strings.Cut(err.Error(), "opening file '")
	path, _, _ := strings.Cut(quoted, "': ")
	return path
}

// isWithin reports whether path is dir, or is below dir. It does not follow symbolic links.
func isWithin(path, dir string) bool {
	path, errPath := filepath.Abs(path)
	dir, errDir := filepath.Abs(dir)
	relative, err := filepath.Rel(dir, path)
	return errors.Join(errPath, errDir, err) == nil && filepath.IsLocal(relative)
}
