package node

import (
	"crypto/rand"
	"errors"
	"os"
	"runtime"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/config"
)

// logGrace is the space that the log keeps allocated for a full disk. It takes the writes that were under way, and then
// the entries that expire keys, which need about 250 bytes each.
const logGrace = 4 << 20

// openDisk is the operating system's file system, or as much of it as
// dir-quota grants, without what it does for a process that is killed.
func openDisk(cfg *config.Config) (disk wal.FS, err error) {
	if disk = wal.OS; cfg.Bool("kill-loses-unsynced") {
		disk = wal.NewUnsynced(disk)
	}
	if path := cfg.Str("stall-fsync-file"); path != "" {
		disk = stallingFS{disk, path}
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

// bootID returns another name after each time that the machine was started, and with it
// lost what was not synced. Where the system has no such name, each process counts as a start.
func bootID(cfg *config.Config) string {
	if runtime.GOOS == "linux" && !cfg.Bool("kill-loses-unsynced") {
		if id, err := os.ReadFile("/proc/sys/kernel/random/boot_id"); err == nil {
			return strings.TrimSpace(string(id))
		}
	}
	return rand.Text()
}
