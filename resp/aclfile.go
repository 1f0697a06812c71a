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

// compareFile logs a warning if the cluster has other users than aclfile.
func (a *access) compareFile(lines []string) {
	if !startup.MatchesFile(a.engine().Users(), lines) {
		a.log.Warn("aclfile differs from the users of the cluster, which stay in effect: "+
			"run ACL LOAD to apply the file, or ACL SAVE to overwrite it", "aclfile", a.path())
	}
}
