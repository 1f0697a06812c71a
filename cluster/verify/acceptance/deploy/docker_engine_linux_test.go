//go:build integration

package deploy

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// dockerEngine runs the manual's Docker commands on an engine that may be shared with other users. To avoid conflicts,
// it gives all containers, volumes, networks and images a random name prefix, and replaces published ports with free
// ones.
type dockerEngine struct {
	prefix string
	source string         // a copy of the source tree, which is the working directory of the commands
	ports  map[string]int // the free port that replaces each published port of the manual
}

// newDockerEngine skips the test unless DOCKER_HOST is set. The end of the test removes the images that the test has
// built. The base image and the build cache stay, because other builds may share them.
func newDockerEngine(t *testing.T) *dockerEngine {
	tier.Slow(t)
	if os.Getenv("DOCKER_HOST") == "" {
		t.Skip("DOCKER_HOST names no engine, and the test uses no other engine")
	}
	if os.Geteuid() != 0 {
		t.Skip("it takes root to give directories to the user of the image")
	}

	e := &dockerEngine{prefix: "test" + strings.ToLower(rand.Text()[:12]), source: t.TempDir(), ports: map[string]int{}}
	// The copy omits the files that git ignores, because the output of .ci/run grows during the test, and would
	// invalidate Docker's build cache.
	run(t, "bash", "-c", `set -o pipefail; cd "$0" && git ls-files -z --cached --others --exclude-standard |
		tar -c --null --ignore-failed-read -T - | tar -x -C "$1"`, module, e.source)
	write(t, e.source+"/cluster/deploy/compose.yaml", e.withFreePorts(t, read(t, files+"compose.yaml")))

	sh := &dockerShell{dockerEngine: e, t: t}
	t.Log(sh.run("docker info --format 'Docker {{.ServerVersion}} with {{.Driver}}'; docker compose version"))
	t.Cleanup(func() {
		sh.run(`docker image ls --format '{{.Repository}}:{{.Tag}}' --filter 'reference=foxtail*' |
			xargs -r docker image rm`)
	})
	return e
}

var publishedPort = regexp.MustCompile(`127\.0\.0\.1:(\d+):`)

func (e *dockerEngine) withFreePorts(t *testing.T, text string) string {
	return publishedPort.ReplaceAllStringFunc(text, func(match string) string {
		port := publishedPort.FindStringSubmatch(match)[1]
		if e.ports[port] == 0 {
			e.ports[port] = harness.FreePort(t)
		}
		return fmt.Sprintf("127.0.0.1:%d:", e.ports[port])
	})
}

// addr returns the actual address for a port that the manual publishes.
func (e *dockerEngine) addr(port int) string {
	return fmt.Sprint("127.0.0.1:", e.ports[strconv.Itoa(port)])
}

// dockerShell runs the shell commands of one scenario, and keeps their exported variables.
type dockerShell struct {
	*dockerEngine
	t       *testing.T
	home    string // the directory that replaces ~ in scripts
	exports string // the export statements of earlier scripts, which each new script repeats
}

// newShell returns a shell whose containers, volumes and networks are removed at the end of the test.
func (e *dockerEngine) newShell(t *testing.T) *dockerShell {
	sh := &dockerShell{dockerEngine: e, t: t, home: t.TempDir()}
	t.Cleanup(func() {
		const containers = "docker container ls --all --quiet --filter name=foxtail"
		if t.Failed() {
			out, err := sh.command(containers + " | xargs -r -n1 docker logs --tail 40").CombinedOutput()
			t.Logf("the logs of the containers (%v):\n%s", err, out)
		}
		sh.run(containers + ` | xargs -r docker container rm --force --volumes
			docker volume ls --quiet --filter name=foxtail | xargs -r docker volume rm
			docker network ls --quiet --filter name=foxtail | xargs -r docker network rm`)
	})
	return sh
}

// command returns a command that runs script with the test's own names, ports and directories. It replaces each
// "foxtail" with the random prefix, except where the word names the program, as in docker exec or "/foxtail".
func (sh *dockerShell) command(script string) *exec.Cmd {
	script = strings.ReplaceAll(sh.withFreePorts(sh.t, sh.exports+script), "foxtail", sh.prefix)
	script = regexp.MustCompile(`( exec \S+ | /)`+sh.prefix+` `).ReplaceAllString(script, "${1}foxtail ")
	script = strings.NewReplacer("~/", sh.home+"/", "sudo ", "",
		"redis-cli ", fmt.Sprintf("redis-cli -p %d ", sh.ports["6379"])).Replace(script)

	// Remove the variables with which the user could have selected a different Docker engine or builder.
	isRedirecting := regexp.MustCompile(`^(DOCKER_CONTEXT=|BUILDX_|BUILDKIT_|COMPOSE_)`).MatchString
	cmd := child.Command("bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = sh.source
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isRedirecting),
		"BUILDX_BUILDER=default", "COMPOSE_PROJECT_NAME="+sh.prefix)
	return cmd
}

// run runs a script that must succeed at the first attempt, and returns its output.
func (sh *dockerShell) run(script string) string {
	sh.t.Helper()
	out := output(sh.t, sh.command(script))
	sh.exports += strings.Join(regexp.MustCompile(`(?m)^export .*\n`).FindAllString(script, -1), "")
	return out
}

// waitSays repeats a script until it succeeds and its output contains mention.
func (sh *dockerShell) waitSays(mention, script string) {
	sh.t.Helper()
	succeeds(sh.t, mention, func() *exec.Cmd { return sh.command(script) })
}
