package resp

import (
	"path/filepath"

	"github.com/laurocaetano/foxtail/resp/acl"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
	"github.com/laurocaetano/foxtail/resp/internal/userreport"
)

// path is where aclfile lies; "" if there is none.
func (a *access) path() string {
	path := a.cfg.Str("aclfile")
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(a.cfg.Str("dir"), path)
}

func (a *access) readFile() (lines []string, err error) {
	return acl.ReadFileWarning(a.path(), a.knownRule, a.log.Warn)
}

// endLoading is called when the node has the users of the cluster, which replace those of aclfile. A node of the first
// shard logs a warning if the two differ.
func (a *access) endLoading(isHome bool, lines []string) {
	a.users.SetFile(nil)
	if a.files == nil {
		password := startup.NewPassword(a.cfg.Str("requirepass"), a.cfg.Given("requirepass"))
		a.files = &userreport.Files{Password: password, Lines: lines}
	}
	if isHome && a.path() != "" && !startup.MatchesFile(a.engine().Users(), lines) {
		a.log.Warn("aclfile differs from the users of the cluster, which stay in effect: "+
			"run ACL LOAD to apply the file, or ACL SAVE to overwrite it", "aclfile", a.path())
	}
}

// statusFields are the fields of RAFT STATUS about users, which package health reads.
func (a *access) statusFields() (texts []string) {
	if a.files == nil {
		return nil
	}
	users := a.users.All()
	if names := userreport.WithoutPassword(a.cfg, users); names != "" {
		texts = append(texts, "users_without_password", names)
	}
	readLines := func() ([]string, error) { return acl.ReadFile(a.path(), a.knownRule) }
	if directive := a.files.Differing(a.cfg, users, readLines); directive != "" {
		texts = append(texts, "users_differ_from", directive)
	}
	return texts
}
