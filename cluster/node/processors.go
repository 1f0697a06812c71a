package node

import (
	"io/fs"
	"os"
	"path"
	"runtime"
	"strings"
)

// keepProcessorIdle gives Go's scheduler a third processor (P) on a machine with two cores. The event loop and a
// background fsync each hold a processor while they sleep in system calls. If no processor is idle, the runtime's
// monitor thread takes theirs away in every call, and therefore keeps polling every 20 µs.
func keepProcessorIdle() {
	if needsThirdProcessor(runtime.NumCPU(), os.Getenv("GOMAXPROCS"), os.DirFS("/")) {
		runtime.GOMAXPROCS(3)
	}
}

// needsThirdProcessor reports whether to raise GOMAXPROCS to 3, which applies only on two cores, if the user has not
// set GOMAXPROCS, and if the cgroup files below root set no CPU quota. Under a quota, a further processor could make
// the garbage collector use up the quota sooner, which pauses the whole process.
func needsThirdProcessor(cores int, gomaxprocsEnv string, root fs.FS) bool {
	return cores == 2 && gomaxprocsEnv == "" && !hasCPUQuota(root)
}

// hasCPUQuota reports whether a cgroup of this process, or one of its ancestors, limits the CPU time. GOMAXPROCS does
// not reveal a quota on two cores, because the runtime rounds every quota up to two processors.
func hasCPUQuota(root fs.FS) bool {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return false // The system has no cgroups.
	}

	for line := range strings.Lines(string(groups)) {
		// A line has the form "ID:controllers:/path". The loop visits each directory from the root down to that path.
		_, group, _ := strings.Cut(strings.TrimSpace(line), ":/")
		dir := ""
		for name := range strings.SplitSeq("/"+group, "/") {
			dir = path.Join(dir, name)
			version1 := path.Join("sys/fs/cgroup/cpu", dir, "cpu.cfs_quota_us")
			version2 := path.Join("sys/fs/cgroup", dir, "cpu.max")
			if statesQuota(root, version1) || statesQuota(root, version2) {
				return true
			}
		}
	}
	return false
}

// statesQuota reports whether a cgroup's file exists and begins with a quota instead of "-1" or "max".
func statesQuota(root fs.FS, file string) bool {
	text, err := fs.ReadFile(root, file)
	return err == nil && strings.IndexAny(string(text), "123456789") == 0
}
