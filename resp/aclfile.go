package resp

import (
	"path/filepath"

	"github.com/laurocaetano/foxtail/resp/acl"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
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
	if isHome && a.path() != "" && !startup.MatchesFile(a.engine().Users(), lines) {
		a.log.Warn("aclfile differs from the users of the cluster, which stay in effect: "+
			"run ACL LOAD to apply the file, or ACL SAVE to overwrite it", "aclfile", a.path())
	}
}
