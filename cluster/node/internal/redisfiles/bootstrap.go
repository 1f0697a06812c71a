package redisfiles

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/cli/importer"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/textfile"
)

// workingDir is the directory of a Redis without the directive dir.
const workingDir = "."

// searchedDirs returns the directories in which Redis or the node's SAVE would have left files, in the order in which
// a new cluster searches them.
func searchedDirs(cfg *config.Config) []string {
	if cfg.Given(config.Dir) {
		return []string{cfg.Str(config.Dir)}
	}
	return []string{workingDir, cfg.Str(config.Dir)}
}

// Newest returns the path of the newest RDB or AOF data that Redis, or Foxtail's SAVE, has left in the places where
// Redis would look. The path is empty if there is no such data.
func Newest(cfg *config.Config) (path string, err error) {
	path, _, err = newestAndRDB(cfg)
	return path, err
}

// newestAndRDB is like Newest, but also returns the path that the RDB file has in the same directory.
func newestAndRDB(cfg *config.Config) (newest, rdb string, err error) {
	for _, dir := range searchedDirs(cfg) {
		pathFor := func(directive config.Handle[string]) string { return filepath.Join(dir, cfg.Str(directive)) }
		rdb = pathFor(config.Dbfilename)
		newest, err = importer.Newest(rdb, pathFor(config.Appenddirname), pathFor(config.Appendfilename))
		if newest != "" || err != nil {
			break
		}
	}
	return newest, rdb, err
}

// ChooseImport returns the path that a new cluster imports, or "" if the cluster starts empty. It fails if the files
// are a part of a Redis Cluster, or if the newest data may be an AOF that Redis no longer used.
func ChooseImport(cfg *config.Config) (path string, err error) {
	for _, dir := range searchedDirs(cfg) {
		if err := checkRedisCluster(cfg, dir); err != nil {
			return "", err
		}
	}

	path, rdb, err := newestAndRDB(cfg)
	isIgnoredAOF := path != rdb && cfg.RedisIgnoresAOF()
	if err != nil || !isIgnoredAOF {
		return path, err
	}
	// The AOF may be years old although it seems newer, because a copy of the directory can renew its modification
	// time. If an RDB file exists too, the user must therefore choose.
	if info, err := os.Stat(rdb); err == nil && info.Mode().IsRegular() {
		return "", fmt.Errorf("%s seems newer than %s, but Redis ignores an append-only file without appendonly yes. "+
			"To import the RDB file, move %[1]s to another directory. "+
			"To import the append-only file, set appendonly yes", path, rdb)
	}
	return path, nil
}

// checkRedisCluster fails if dir belongs to a node of a Redis Cluster in which another node has hash slots. This node
// would serve all slots with a part of the keys, or with a second copy of them.
func checkRedisCluster(cfg *config.Config, dir string) error {
	path := cfg.Str(config.ClusterConfigFile)
	if !cfg.Bool(config.ClusterEnabled) || path == "" {
		return nil
	}
	if !filepath.IsAbs(path) {
		path = filepath.Join(dir, path)
	}

	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot check whether this directory has only a part of a Redis Cluster: %w", err)
	}

	// The file has one line for each node, in the format of CLUSTER NODES.
	const flagsField, firstSlotField = 2, 8
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) > firstSlotField && !slices.Contains(strings.Split(fields[flagsField], ","), "myself") {
			return fmt.Errorf("%s shows that another node of a Redis Cluster has hash slots, so this node cannot "+
				"replace that cluster. Keep the files of Redis, start one Foxtail cluster in new directories, and "+
				"run foxtail import for the running Redis Cluster, or for the files of each master", path)
		}
	}
	return nil
}
