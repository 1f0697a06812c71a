package config

import (
	"errors"
	"regexp"
)

var (
	nodeName     = regexp.MustCompile(`^[\w.-]{0,253}$`)
	numberedName = regexp.MustCompile(`.-(0|[1-9]\d*)$`)
)

func checkNodeName(v string) (string, error) {
	if !nodeName.MatchString(v) {
		return "", errors.New("argument must have at most 253 letters, digits, dots, hyphens and underscores")
	}
	return v, nil
}

// checkSeed checks the directives that cluster-seed needs or replaces.
func (c *Config) checkSeed() error {
	hasSeed := c.Str(ClusterSeed) != ""
	switch {
	case hasSeed != (c.Str(ClusterSizeFile) != ""):
		return errors.New("set both cluster-seed and cluster-size-file, or neither")
	case !hasSeed:
	case !numberedName.MatchString(c.Str(NodeName)):
		return errors.New("cluster-seed needs a node-name that ends with an ordinal, such as fox-0")
	case c.Str(Join) != "" || c.Str(ClusterAnnounceIP) != "":
		return errors.New("cluster-seed determines the addresses of all nodes: remove join and cluster-announce-ip")
	case c.Int(Shard) > 1:
		return errors.New("cluster-seed is for the nodes of shard 1: use join for other shards")
	}
	return nil
}
