package resp

import (
	"path/filepath"

	"github.com/laurocaetano/foxtail/resp/acl"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
)

// path returns the path of the configured aclfile, or "" if there is none. A relative path is resolved against the
// data directory.
func (a *authorizer) path() string {
	path := a.cfg.Str("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(a.cfg.Str("dir"), path)
}

func (a *authorizer) readFile() (lines []string, err error) {
	return acl.ReadFileWarning(a.path(), a.knownRule, a.log.Warn)
}

// endLoading switches from the users of the local aclfile to the cluster's replicated users, once the node has loaded
// them. lines is the content of the file.
func (a *authorizer) endLoading(lines []string) {
	a.users.SetFile(nil)
	if a.files == nil {
		password := startup.NewPassword(a.cfg.Str("requirepass"), a.cfg.Given("requirepass"))
		a.files = &userFiles{password: password, lines: lines}
	}
}

// statusFields returns the RAFT STATUS fields that report problems with users, as alternating names and values.
// Package health reads these fields.
func (a *authorizer) statusFields() (texts []string) {
	if a.files == nil {
		return nil
	}
	users := a.users.All()
	if names := usersWithoutPassword(a.cfg, users); names != "" {
		texts = append(texts, "users_without_password", names)
	}
	readLines := func() ([]string, error) { return acl.ReadFile(a.path(), a.knownRule) }
	if directive, names := a.files.differing(a.cfg, users, readLines); directive != "" {
		texts = append(texts, "users_differ_from", directive, "users_differing", names)
	}
	return texts
}
