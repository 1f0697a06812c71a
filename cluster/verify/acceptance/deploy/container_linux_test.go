package deploy

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// container imitates a Docker container with chroot. Its root directory contains exactly the files that the Dockerfile
// copies, and its programs run with the image's user and environment.
type container struct {
	t                  *testing.T
	root               string
	env                []string
	user               syscall.Credential
	entrypoint, health []string
}

var (
	copyLine = regexp.MustCompile(`^--from=(\w+)(?: --chown=(\S+))? (\S+) (\S+)$`)
	variable = regexp.MustCompile(`(\w+)=(?:"([^"]*)"|(\S*))`)
)

// newContainer builds a container by interpreting the last stage of the Dockerfile, and adds the environment variables
// in env, like docker run -e.
func newContainer(t *testing.T, env ...string) *container {
	c := &container{t: t, root: t.TempDir()}
	must(t, os.Chmod(c.root, 0o755))
	all, err := dockerfile()
	must(t, err)
	for _, in := range slices.DeleteFunc(all, func(in instruction) bool { return in.stage != "" }) {
		switch in.name {
		case "COPY":
			c.copy(in.rest)
		case "ENV":
			for _, m := range variable.FindAllStringSubmatch(in.rest, -1) {
				c.env = append(c.env, m[1]+"="+m[2]+m[3])
			}
		case "USER":
			_, err = fmt.Sscanf(in.rest, "%d:%d", &c.user.Uid, &c.user.Gid)
		case "ENTRYPOINT":
			err = json.Unmarshal([]byte(in.rest), &c.entrypoint)
		case "HEALTHCHECK":
			_, command, _ := strings.Cut(in.rest, " CMD ")
			err = json.Unmarshal([]byte(command), &c.health)
		case "ARG", "VOLUME", "EXPOSE":
		default:
			if in != (instruction{name: "FROM", rest: "scratch"}) {
				t.Fatalf("this test does not know %s %s", in.name, in.rest)
			}
		}
		must(t, err)
	}
	c.env = append(c.env, env...)
	return c
}

// copy executes a COPY instruction of the Dockerfile. The test machine's file system replaces the base image of a build
// stage.
func (c *container) copy(arguments string) {
	m := copyLine.FindStringSubmatch(arguments)
	if m == nil {
		c.t.Fatalf("this test does not know COPY %s", arguments)
	}
	stage, owner, from, to := m[1], m[2], m[3], filepath.Join(c.root, m[4])
	if strings.HasPrefix(from, "/out/") {
		from = filepath.Join(os.Getenv(stagesVariable), stage, from)
	}
	pairs := map[string]string{from: to}
	if inside, err := os.ReadDir(from); err == nil { // COPY copies only the contents of a directory.
		clear(pairs)
		for _, e := range inside {
			pairs[filepath.Join(from, e.Name())] = filepath.Join(to, e.Name())
		}
	}
	for from, to := range pairs {
		must(c.t, os.MkdirAll(filepath.Dir(to), 0o755))
		run(c.t, "cp", "-a", from, to)
		if owner != "" {
			run(c.t, "chown", "-R", owner, to)
		}
	}
}

// command returns a command that runs in the container, like docker exec. It looks up the program in the container's
// PATH.
func (c *container) command(args ...string) *exec.Cmd {
	cmd := &exec.Cmd{Path: args[0], Args: args, Env: c.env, Dir: "/"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: c.root, Credential: &c.user}
	for _, v := range c.env {
		if dirs, ok := strings.CutPrefix(v, "PATH="); ok && !filepath.IsAbs(args[0]) {
			for _, dir := range slices.Backward(filepath.SplitList(dirs)) {
				if _, err := os.Stat(filepath.Join(c.root, dir, args[0])); err == nil {
					cmd.Path = filepath.Join(dir, args[0])
				}
			}
		}
	}
	return cmd
}

// run starts the container's entrypoint in the background, like docker run -d.
func (c *container) run(args ...string) {
	start(c.t, c.command(slices.Concat(c.entrypoint, args)...))
}

func (c *container) waitHealthy() {
	c.t.Helper()
	succeeds(c.t, "", func() *exec.Cmd { return c.command(c.health...) })
}

// nameNodes gives each container its own loopback address instead of its own network, and an /etc/hosts with the names
// of all containers. It returns the text of that file.
func nameNodes(containers []*container, names []string) (hosts string) {
	for i, c := range containers {
		addr := fmt.Sprint("127.0.0.", i+1)
		c.env = append(c.env, "FOXTAIL_BIND="+addr, "FOXTAIL_HTTP_BIND="+addr)
		hosts += addr + " " + names[i] + "\n"
	}
	for _, c := range containers {
		write(c.t, c.root+"/etc/hosts", hosts)
	}
	return hosts
}

// useTmpfs keeps the container's data in memory, because a slow or full disk of this machine would raise an alert, and
// change the exit code of foxtail status.
func (c *container) useTmpfs() { mount(c.t, "tmpfs", c.root+"/data", "tmpfs", 0) }
