package node

import (
	"testing"
	"testing/fstest"
)

func TestOnlyTwoUnlimitedCoresGetAThirdProcessor(t *testing.T) {
	const service, container = "0::/system.slice/foxtail.service\n", "4:memory:/docker/a\n3:cpu,cpuacct:/docker/a\n"
	for _, c := range []struct {
		name                         string
		cores                        int
		variable, groups, file, text string
		want                         bool
	}{
		{"two cores", 2, "", service, "system.slice/cpu.max", "max 100000\n", true},
		{"two cores with cgroups v1", 2, "", container, "cpu/cpu.cfs_quota_us", "-1\n", true},
		{"quota of another service", 2, "", service, "system.slice/other.service/cpu.max", "50000 100000\n", true},
		{"one core", 1, "", service, "cpu.max", "max 100000\n", false},
		{"four cores", 4, "", service, "cpu.max", "max 100000\n", false},
		{"GOMAXPROCS", 2, "2", service, "cpu.max", "max 100000\n", false},
		{"quota of the service", 2, "", service, "system.slice/foxtail.service/cpu.max", "50000 100000\n", false},
		{"quota of the slice", 2, "", service, "system.slice/cpu.max", "150000 100000\n", false},
		{"quota of a container", 2, "", "0::/\n", "cpu.max", "100000 100000\n", false},
		{"quota of a container with cgroups v1", 2, "", container, "cpu/cpu.cfs_quota_us", "50000\n", false},
	} {
		root := fstest.MapFS{
			"proc/self/cgroup":        {Data: []byte(c.groups)},
			"sys/fs/cgroup/" + c.file: {Data: []byte(c.text)},
		}
		if got := needsThirdProcessor(c.cores, c.variable, root); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
