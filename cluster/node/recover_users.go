package node

import (
	"os"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/userreset"
)

// requestUserReset implements "foxtail recover --reset-default-user": after confirmation, it marks dir so that the
// node resets the default user at its next start.
func requestUserReset(dir string, confirm func(question string) bool) error {
	found, err := inspect(dir, cluster.Addr{})
	if err != nil {
		return err
	}
	if isRequested, err := userreset.Request(dir, found, os.Stdout, confirm); isRequested || err != nil {
		return err
	}
	return errNotConfirmed
}
