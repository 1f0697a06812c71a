package node

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"syscall"

	"github.com/laurocaetano/foxtail/resp/config"
)

// filesKept is the number of file descriptors reserved for the log, snapshots and peer connections, and so not
// available to clients.
const filesKept = 64

// limitClients lowers maxclients to what the system's limit of open files allows.
func limitClients(cfg *config.Config, log *slog.Logger) error {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("limit of open files: %w", err)
	}
	if files.Cur <= filesKept {
		return fmt.Errorf("a node needs more than %d open files, and the limit is %d (ulimit -n)", filesKept, files.Cur)
	}
	most := int64(min(files.Cur-filesKept, math.MaxInt32))
	if asked := cfg.Int("maxclients"); asked > most {
		// Many systems allow fewer files than the default needs, so only a value that the user chose is a warning.
		level := slog.LevelWarn
		if asked == config.New().Int("maxclients") {
			level = slog.LevelInfo
		}
		log.Log(context.Background(), level, "maxclients was lowered to fit the limit of open files; "+
			"raise the limit (ulimit -n, LimitNOFILE) to allow more clients", "asked", asked, "maxclients", most)
		if err := cfg.Set([]config.Pair{{Name: "maxclients", Value: strconv.FormatInt(most, 10)}}); err != nil {
			return err
		}
	}
	cfg.OnChange("maxclients", func(string) error {
		if cfg.Int("maxclients") > most {
			return fmt.Errorf("The operating system is not able to handle the specified number of clients, try with %d",
				most)
		}
		return nil
	})
	return nil
}
