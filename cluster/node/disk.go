package node

import (
	"crypto/rand"
	"errors"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/config"
)

// logGrace is the number of bytes that the log preallocates as a reserve for a full disk. The reserve holds the writes
// that were in flight, and then the entries that expire keys, which need about 250 bytes each.
const logGrace = 4 << 20

// openDisk returns the file system for the data directory. It wraps the operating system's file system as the
// directives require: dir-quota limits the space, kill-loses-unsynced makes a kill lose unsynced writes, and
// stall-fsync-file and debug-sync-delay delay fsyncs.
func openDisk(cfg *config.Config) (disk wal.FS, err error) {
	disk = wal.OS
	if cfg.Bool("kill-loses-unsynced") {
		disk = wal.NewUnsynced(disk)
	}
	if path := cfg.Str("stall-fsync-file"); path != "" {
		disk = stallSyncs(disk, path)
	}
	if usec := cfg.Int("debug-sync-delay"); usec > 0 {
		disk = delaySyncs(disk, time.Duration(usec)*time.Microsecond)
	}
	const directive = "dir-quota"
	bytes := cfg.Int(directive)
	if bytes == 0 {
		cfg.OnChange(directive, func(string) error {
			return errors.New("dir-quota can be changed only if the node was started with a quota")
		})
		return disk, nil
	}
	q, err := wal.NewQuota(disk, cfg.Str("dir"), bytes)
	if err != nil {
		return nil, err
	}
	cfg.OnChange(directive, func(string) error {
		q.SetMax(cfg.Int(directive))
		return nil
	})
	return q, nil
}

// bootID returns an identifier that changes at each reboot of the machine, which tells the node that unsynced writes
// may be lost. If the system provides no such identifier, bootID returns a random one, so that every start counts as a
// reboot.
func bootID(cfg *config.Config) string {
	if runtime.GOOS == "linux" && !cfg.Bool("kill-loses-unsynced") {
		if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
			return strings.TrimSpace(string(id))
		}
	}
	return rand.Text()
}
