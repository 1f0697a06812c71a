package demo

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

// printNodes lists the nodes with their addresses.
func (c *cluster) printNodes(out io.Writer) {
	for i, n := range c.nodes {
		shard := ""
		console := ""
		if c.perShard < len(c.nodes) {
			shard = fmt.Sprintf("   shard %d", c.shard(i))
		}
		if n.httpPort != 0 {
			console = fmt.Sprintf("   console http://127.0.0.1:%d/", n.httpPort)
		}
		fmt.Fprintf(out, "  port %d%s   pid %d%s\n", n.port, shard, n.cmd.Process.Pid, console)
	}
}

// printCommands suggests commands to try.
func (c *cluster) printCommands(out io.Writer) {
	first, last := c.nodes[0], c.nodes[len(c.nodes)-1]
	fmt.Fprintln(out, "\nAny node accepts any command. In another terminal, try:")
	fmt.Fprintf(out, "  redis-cli -p %d SET greeting hello\n", first.port)
	fmt.Fprintf(out, "  redis-cli -p %d GET greeting\n", last.port)
	if last.restPort != 0 {
		fmt.Fprintf(out, "  curl 127.0.0.1:%d/kv/greeting\n", last.restPort)
	}
	fmt.Fprintf(out, "  %s status %s\n", shortCommand(c.exe), last.addr())
	if c.perShard < len(c.nodes) {
		fmt.Fprintf(out, "  redis-cli -p %d FOXTAIL MOVE DB 0 TO 2   # database 0 stays available\n", first.port)
		fmt.Fprintf(out, "  redis-cli -p %d FOXTAIL BALANCE CUT      # partitions database 0\n", first.port)
		fmt.Fprintf(out, "  redis-cli -p %d FOXTAIL SHARDS\n", first.port)
	}
}

// shortCommand returns the shortest command that runs the program exe from the current directory.
func shortCommand(exe string) string {
	own, err := os.Stat(exe)
	if err != nil {
		return launch.Quote(exe)
	}
	for _, name := range []string{"foxtail", "./foxtail"} {
		if path, err := exec.LookPath(name); err == nil {
			if found, err := os.Stat(path); err == nil && os.SameFile(own, found) {
				return name
			}
		}
	}
	if isGoRun(exe) {
		return "go run ."
	}
	return launch.Quote(exe)
}

// isGoRun reports whether "go run" has built exe, and the current directory is the root of Foxtail's source tree.
func isGoRun(exe string) bool {
	info, ok := debug.ReadBuildInfo()
	module, err := os.ReadFile("go.mod")
	if !ok || err != nil {
		return false
	}

	isBuiltByGoRun := strings.Contains(exe, "go-build")
	return isBuiltByGoRun && strings.HasPrefix(string(module), "module "+info.Main.Path+"\n")
}
