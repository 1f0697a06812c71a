//go:build integration

package deploy

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
)

// TestDocker runs the code blocks of docs/operate/docker.md on a real Docker engine. The scenarios run one after
// another, because they all use the page's names and ports.
//
//ci:docker
func TestDocker(t *testing.T) {
	e := newDockerEngine(t)
	try := func(name string, scenario func(*dockerShell)) bool {
		return t.Run(name, func(t *testing.T) { scenario(e.newShell(t)) })
	}
	if !try("build", buildImages) {
		return
	}

	try("volume", backUpAndRestoreOneNode)
	try("no-password", refuseWithoutPassword)
	try("directory", mountDirectory)
	try("user", func(sh *dockerShell) { keepDataIn(sh, "--user 1000 "+namedVolume) })
	try("tmpfs", func(sh *dockerShell) { sh.startNode("--tmpfs /data"); sh.set(6379, "written") })
	try("compose", operateComposeCluster)
	try("compose-memory", loseInMemoryCluster)
	try("upgrade", upgradeOldImage)

	try("compat-rdb", func(sh *dockerShell) { replaceRedisAndReturn(sh, "no") })
	try("compat-aof", func(sh *dockerShell) { replaceRedisAndReturn(sh, "yes") })
	try("compat-new-volume", handNewVolumeToRedis)
	try("compat-links", keepOwnersBehindLinks)
	for name, service := range compatServices {
		try("compat-"+name, service.keepData)
	}
}

const (
	namedVolume    = "-v foxtail-data:/data"
	composeSection = "Run three nodes with Docker Compose"
)

func buildImages(sh *dockerShell) {
	sh.run(sh.blocks("Run one node")[0])
	sh.follow("Convert a Compose file for Redis")
	for _, command := range []string{"foxtail /foxtail --version", "foxtail:compat version"} {
		if out := sh.run("docker run --rm " + command); !strings.HasPrefix(out, "foxtail 0.") {
			sh.t.Errorf("%s: got %q, want the version", command, out)
		}
	}
}

// refuseWithoutPassword checks that, without a password, a published port serves only with compat or on request.
func refuseWithoutPassword(sh *dockerShell) {
	for image, reply := range map[string]string{
		"foxtail":                              "FOXTAIL_REQUIREPASS",
		"-e FOXTAIL_PROTECTED_MODE=no foxtail": "PONG",
		"foxtail:compat":                       "PONG",
	} {
		sh.run("docker run -d --name foxtail -p 127.0.0.1:6379:6379 " + image)
		sh.waitSays(reply, "env -u REDISCLI_AUTH redis-cli PING 2>&1 || true")
		sh.run("docker rm --force --volumes foxtail")
	}
}

// upgradeOldImage starts a node with the image of the last release, and then with the new image, using the same command
// and the same volume.
func upgradeOldImage(sh *dockerShell) {
	// Compile the old release outside Docker, where Go's build cache survives between test runs.
	buildOldRelease(sh.t)
	source := filepath.Join(scratch, oldVersion)
	run(sh.t, "install", "-D", source+"/foxtail", sh.home+"/build/out/"+runtime.GOARCH+"/foxtail")
	run(sh.t, "cp", source+"/cluster/deploy/Dockerfile", sh.home)
	sh.run("docker build -t foxtail:old --build-context build=~/build ~/")

	const start = "docker run -d --name foxtail -p 127.0.0.1:6379:6379 -p 127.0.0.1:9121:9121 --cap-drop ALL " +
		"--read-only " + namedVolume + " %s redis-server --requirepass change-me --save 60 1"
	sh.run(fmt.Sprintf(start, "foxtail:old"))
	sh.set(6379, "kept")
	sh.run("docker stop foxtail; docker rm foxtail")

	sh.run(fmt.Sprintf(start, "foxtail"))
	sh.expect(6379, "kept")
	sh.waitSays("is healthy", "docker inspect --type container -f 'is {{.State.Health.Status}}' foxtail")
	sh.waitSays("<html", "curl -sSfL --noproxy '*' -u :change-me http://"+sh.addr(9121))
}

func backUpAndRestoreOneNode(sh *dockerShell) {
	keepDataIn(sh, namedVolume)
	sh.follow("Back up and restore")
	sh.follow("Back up one node")
	sh.set(6379, "after the backup")

	sh.follow("Restore one node")
	sh.startNode("-v foxtail-restored:/data")
	sh.expect(6379, "kept")
}

func mountDirectory(sh *dockerShell) {
	const mounted = "-v ~/foxtail-data:/data"

	// Docker creates the missing directory with root as its owner, so the node cannot write to it.
	out, err := sh.command("timeout 60 docker run --rm --name foxtail " + mounted + " foxtail").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "chown -R 65532 /data") {
		sh.t.Errorf("in a directory of root, the node ends with %v, and names no remedy:\n%s", err, out)
	}

	sh.follow("Keep the data in a directory of the host")
	keepDataIn(sh, mounted)
	must(sh.t, filepath.WalkDir(sh.home, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Mode()&0o077 != 0 {
			sh.t.Errorf("%s has the mode %v, so the file is not private", path, info.Mode())
		}
		return err
	}))
}

// keepDataIn checks that a write survives the replacement of the container, if docker run gets the flags in storage. It
// leaves the second container running.
func keepDataIn(sh *dockerShell, storage string) {
	sh.startNode(storage)
	sh.set(6379, "kept")
	sh.run("docker stop foxtail; docker rm foxtail")
	sh.startNode(storage)
	sh.expect(6379, "kept")
}

func operateComposeCluster(sh *dockerShell) {
	sh.follow(composeSection)
	sh.expectCluster("")
	sh.set(6379, "before the kill")

	leader := sh.leader()
	survivor := 6379 + (leader+1)%3
	sh.run(fmt.Sprint("docker compose kill fox", leader+1))
	sh.expect(survivor, "before the kill")
	sh.set(survivor, "kept")
	sh.run("docker compose up --detach --wait")
	sh.expectCluster("kept")

	sh.run("docker compose down; docker compose up --detach --wait")
	sh.expectCluster("kept")

	sh.follow("Back up and restore")
	sh.follow("Back up the Compose cluster")
	sh.set(6379, "after the backup")
	sh.follow("Restore the Compose cluster")
	sh.expectCluster("kept")
}

// loseInMemoryCluster restarts an in-memory cluster in a different order, so that each node gets the former IP address
// of another node. The cluster must form again and report the data loss.
func loseInMemoryCluster(sh *dockerShell) {
	write(sh.t, sh.home+"/memory.yaml", `services:
  fox1: &memory {environment: {FOXTAIL_APPENDONLY: "no"}}
  fox2: *memory
  fox3: *memory`)
	sh.run("export PASSWORD=change-me COMPOSE_FILE=cluster/deploy/compose.yaml:~/memory.yaml\n")
	sh.run("for n in 1 2 3; do docker compose up --detach fox$n; done")
	sh.expectCluster("")
	sh.set(6379, "lost")

	sh.run("docker compose kill; docker compose down; for n in 2 3 1; do docker compose up --detach fox$n; done")
	sh.waitSays("raft_unacknowledged_losses:1", "REDISCLI_AUTH=$PASSWORD redis-cli INFO raft")
}

// blocks returns the code blocks in the section of docs/operate/docker.md with the given heading.
func (sh *dockerShell) blocks(heading string) (texts []string) {
	_, section, _ := strings.Cut(read(sh.t, module+"/docs/operate/docker.md"), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, block := range regexp.MustCompile("(?s)```\\w+\n(.*?)```").FindAllStringSubmatch(section, -1) {
		texts = append(texts, regexp.MustCompile(`(?m)^ +`).ReplaceAllString(block[1], ""))
	}
	if len(texts) == 0 {
		sh.t.Fatalf("docker.md has no block under the heading %q", heading)
	}
	return texts
}

func (sh *dockerShell) follow(heading string) {
	sh.t.Helper()
	for _, block := range sh.blocks(heading) {
		sh.run(block)
	}
}

// startNode starts and verifies a single node as docs/operate/docker.md describes, but replaces the volume flag with
// the flags in storage.
func (sh *dockerShell) startNode(storage string) {
	sh.t.Helper()
	steps := sh.blocks("Run one node")
	if !strings.Contains(steps[1], namedVolume) {
		sh.t.Fatalf("the page's node lacks %q", namedVolume)
	}
	sh.run(strings.Replace(steps[1], namedVolume, storage, 1))

	for _, exchange := range strings.Split(steps[2], "$ ")[1:] {
		command, want, _ := strings.Cut(strings.TrimSpace(exchange), "\n")
		sh.waitSays(strings.TrimSuffix(want, "..."), command)
	}
}

// ask sends a command to a published port, and repeats the command while the node cannot serve.
func (sh *dockerShell) ask(port int, args ...string) (reply client.Value) {
	sh.t.Helper()
	harness.Within(sh.t, harness.WaitMax, fmt.Sprint(args, " at the port ", port), func() error {
		conn, err := harness.Dial(sh.addr(port))
		if err != nil {
			return err
		}
		defer conn.Close()

		if _, err := conn.Do("AUTH", "change-me"); err != nil {
			return err
		}
		reply, err = conn.Do(args...)
		return errors.Join(err, unless(!reply.IsError(), "%s", reply.Str))
	})
	return reply
}

func (sh *dockerShell) set(port int, value string) { sh.t.Helper(); sh.ask(port, "SET", "key", value) }

func (sh *dockerShell) expect(port int, want string) {
	sh.t.Helper()
	if got := sh.ask(port, "GET", "key").Str; got != want {
		sh.t.Fatalf("at the port %d, the key has the value %q, want %q", port, got, want)
	}
}

// expectCluster checks that all three nodes of compose.yaml are up and return the value want. It also checks that
// moving-endpoint is none, so that no client on the host is redirected to an internal address.
func (sh *dockerShell) expectCluster(want string) {
	sh.t.Helper()
	sh.waitSays("3 of 3 up", "docker compose exec fox1 foxtail status")
	for port := 6379; port <= 6381; port++ {
		sh.expect(port, want)
		if got := sh.ask(port, "CONFIG", "GET", "moving-endpoint").Field("moving-endpoint").Str; got != "none" {
			sh.t.Errorf("at the port %d, moving-endpoint is %q, want none", port, got)
		}
	}
}

// leader returns the zero-based index of the leader among the nodes of compose.yaml.
func (sh *dockerShell) leader() (position int) {
	sh.t.Helper()
	harness.Within(sh.t, harness.WaitMax, "a leader", func() error {
		for position = range 3 {
			if strings.Contains(sh.ask(6379+position, "INFO", "raft").Str, "raft_role:leader") {
				return nil
			}
		}
		return errors.New("no node is the leader")
	})
	return position
}
