package node

import "github.com/laurocaetano/foxtail/cluster/node/internal/setup"

// Init runs "foxtail init", which generates the files of a production cluster. It returns the exit code.
func Init(args []string) int { return setup.Command(args) }
