//go:build integration

package deploy

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
)

// The scenarios of TestDocker in this file run the image with the tag compat in Compose services that were written for
// Redis or Valkey.

const (
	dataDirectory = `volumes: ["./data:/data"]`
	redisCommand  = "command: redis-server --requirepass change-me"
	returnSection = "Return to Redis"
	composeUp     = "docker compose up --detach --wait"
)

// compatService is the definition of a Compose service, and the user that its node is expected to run as.
type compatService struct {
	user  string
	lines []string
}

var compatServices = map[string]compatService{
	"flags":    {"999", []string{"command: --requirepass change-me", dataDirectory}},
	"password": {"999", []string{"environment: {REDIS_PASSWORD: change-me}"}},
	"stack":    {"999", []string{"environment: {REDIS_ARGS: --requirepass change-me}"}},
	"variable": {"999", []string{"environment: {VALKEY_EXTRA_FLAGS: --requirepass change-me}"}},
	"shell":    {"0", []string{`command: [sh, -c, "valkey-server --requirepass change-me"]`}},
	"user":     {"999", []string{redisCommand, "user: redis:redis"}},
	"confined": {"0", []string{redisCommand, "read_only: true", "cap_drop: [ALL]"}},
	"mounted":  {"999", []string{redisCommand, `volumes: ["./compose.yaml:/data/read-only:ro"]`}},
}

// keepData checks that the service stops gracefully, and that its data survives the removal of the container.
func (s compatService) keepData(sh *dockerShell) {
	sh.defineService(s.lines...)
	sh.run(composeUp)
	sh.set(6379, "kept")
	sh.expectOutput(s.user, "docker compose exec redis stat -c %u /data/LOCK")

	sh.run("docker compose stop")
	sh.expectOutput("0", "docker inspect -f '{{.State.ExitCode}}' $(docker compose ps -aq)")
	sh.run(composeUp + " --force-recreate")
	sh.expect(6379, "kept")
}

// replaceRedisAndReturn passes one directory from Redis to Foxtail, back to Redis, and to Foxtail again.
func replaceRedisAndReturn(sh *dockerShell, appendOnly string) {
	sh.defineService(redisCommand+" --appendonly "+appendOnly, dataDirectory)
	sh.run("install -d -m 700 -o 999 -g 999 ~/data")
	sh.withRedis(appendOnly, func() { sh.set(6379, "from Redis") })

	sh.run(composeUp)
	sh.expect(6379, "from Redis")
	sh.set(6379, "from Foxtail")
	if appendOnly == "yes" {
		sh.ask(6379, "SAVE")
		sh.follow(returnSection)
	}
	sh.run("docker compose down")

	sh.withRedis(appendOnly, func() {
		sh.expect(6379, "from Foxtail")
		sh.set(6379, "after the return")
	})

	out, err := sh.command("timeout 60 docker compose run --rm redis").CombinedOutput()
	if err == nil || !strings.Contains(string(out), "dump.rdb comes from Redis") {
		sh.t.Fatalf("with an outdated log, the node ends with %v, and does not name the newer file:\n%s", err, out)
	}
	sh.run("find ~/data -maxdepth 1 -type f ! -name dump.rdb -delete")
	sh.run(composeUp)
	sh.expect(6379, "after the return")
}

// handNewVolumeToRedis follows the manual's section "Return to Redis" for a volume that Redis has never used. The
// service has no save points, and the volume has no old AOF to move away.
func handNewVolumeToRedis(sh *dockerShell) {
	sh.defineService(redisCommand+` --save "" --appendonly yes`, dataDirectory)
	sh.run(composeUp)
	sh.set(6379, "from Foxtail")

	sh.ask(6379, "SAVE")
	sh.follow(returnSection)
	sh.withRedis("yes", func() { sh.expect(6379, "from Foxtail") })
}

func keepOwnersBehindLinks(sh *dockerShell) {
	sh.run("mkdir ~/data; touch ~/data/file; ln -s /etc /etc/passwd ~/data")
	sh.defineService(redisCommand, dataDirectory)
	sh.run(composeUp)
	sh.expectOutput("999\n0\n0", "docker compose exec redis stat -c %u /data/file /etc /etc/passwd")
}

// defineService writes and selects a Compose file whose service redis has a port, a health check, and the given lines.
func (sh *dockerShell) defineService(lines ...string) {
	text := fmt.Sprintf(`services:
  redis:
    image: %s:compat
    ports: ["127.0.0.1:6379:6379"]
    healthcheck: {test: "redis-cli -a change-me ping | grep PONG", interval: 1s, retries: 60}
    %s
`, sh.prefix, strings.Join(lines, "\n    "))
	write(sh.t, sh.home+"/compose.yaml", sh.withFreePorts(sh.t, text))
	sh.run("export COMPOSE_FILE=~/compose.yaml\n")
}

// withRedis calls use while a local redis-server runs with the service's port and data directory. That server has the
// same user ID and umask as in the official Redis image.
func (sh *dockerShell) withRedis(appendOnly string, use func()) {
	need(sh.t, "redis-server", "setpriv")
	const script = `umask 077; exec setpriv --reuid 999 --regid 999 --clear-groups --pdeathsig keep \
		redis-server --bind 127.0.0.1 --requirepass change-me --port "$0" --appendonly "$1"`
	cmd := child.Command("sh", "-c", script, strconv.Itoa(sh.ports["6379"]), appendOnly)
	cmd.Dir = sh.home + "/data"
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log

	must(sh.t, cmd.Start())
	defer func() {
		must(sh.t, cmd.Process.Signal(syscall.SIGTERM))
		if err := cmd.Wait(); err != nil || sh.t.Failed() {
			sh.t.Errorf("Redis ends with %v:\n%s", err, &log)
		}
	}()
	use()
}

func (sh *dockerShell) expectOutput(want, script string) {
	sh.t.Helper()
	if got := sh.run(script); got != want {
		sh.t.Errorf("%s: got %q, want %q", script, got, want)
	}
}
