package setup

import (
	"errors"
	"io"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/config"
)

// withStandby generates the cluster of the manual with a standby site, and returns the directory and the printed steps.
func withStandby(t *testing.T) (dir, steps string) {
	o := example(t)
	mustRun(t, o)
	return o.dir, mustRun(t, options{dir: o.dir, added: nodesOf("dr1 dr2=fd00::2"), site: "west"})
}

func serversIn(t *testing.T, path string) (names []string) {
	for _, match := range regexp.MustCompile(`(?m)^ *server (\S+)`).FindAllStringSubmatch(read(t, path), -1) {
		names = append(names, match[1])
	}
	return names
}

func TestEachSiteHasItsOwnHAProxyAndAllNodesJoinBothSites(t *testing.T) {
	t.Parallel()
	dir, _ := withStandby(t)
	mustRun(t, options{dir: dir, added: nodesOf("dr1=dr9 fox4")})
	mustRun(t, options{dir: dir})

	for file, want := range map[string]string{"haproxy.cfg": "fox1 fox2 fox3 fox4", "haproxy-west.cfg": "dr2 dr1"} {
		if got := serversIn(t, dir+"/"+file); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s lists %v, want %s", file, got, want)
		}
	}
	if !strings.Contains(read(t, dir+"/nodes/fox1/foxtail.conf"), "\nsite main\n") {
		t.Error("the main site is not named, so its nodes could bootstrap while the standby is cut off")
	}
	const join = "fox1:6379,fox2:6379,fox3:6379,fox4:6379,[fd00::2]:6379,dr9:6379"
	for name, site := range map[string]string{"fox1": "main", "fox4": "main", "dr1": "west", "dr2": "west"} {
		cfg := configOf(t, dir, name)
		if gotSite, gotJoin := cfg.Str(config.Site), cfg.Str(config.Join); gotSite != site || gotJoin != join {
			t.Errorf("%s has site %q and join %q, want %q and %q", name, gotSite, gotJoin, site, join)
		}
	}
}

func TestPrintedStepsUpdateTheJoinOfExistingNodes(t *testing.T) {
	t.Parallel()
	dir, steps := withStandby(t)
	commands := regexp.MustCompile(`ssh root@(\S+) 'sed .*`).FindAllStringSubmatch(steps, -1)
	if len(commands) != 3 {
		t.Fatalf("the steps do not update exactly the three old nodes:\n%s", steps)
	}

	for _, command := range commands {
		conf := save(t, t.TempDir()+"/foxtail.conf", "site main\njoin fox1:6379\nmaxmemory 3gb\n")
		script := `ssh() { sh -c "$2"; }; ` + strings.Replace(command[0], "/etc/foxtail.conf", conf, 1)
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", script, err, out)
		}
		want := "site main\njoin " + configOf(t, dir, "dr1").Str(config.Join) + "\nmaxmemory 3gb\n"
		if got := read(t, conf); got != want {
			t.Errorf("%s has %q, want %q", command[1], got, want)
		}
	}
}

func TestMistakesWithSitesChangeNothing(t *testing.T) {
	t.Parallel()
	dir, _ := withStandby(t)
	before := contents(t, dir)
	for name, o := range map[string]options{
		"no --add":              {site: "west"},
		"a list of nodes":       {site: "west", nodes: nodesOf("fox1 fox2 fox3")},
		"a member's other site": {site: "west", added: nodesOf("fox1")},
		"a path":                {site: "../west", added: nodesOf("dr3")},
	} {
		o.dir = dir
		if err := try(t, o, io.Discard); !errors.As(err, new(access.UsageError)) {
			t.Errorf("%s: got %v, want a usage error", name, err)
		}
	}
	if changed := changedSince(t, before, dir); len(changed) > 0 {
		t.Errorf("%v have changed", changed)
	}
}

func TestDirectoryOfAReleaseGetsAStandbySite(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, dir string) {
		servers := serversIn(t, dir+"/haproxy.cfg")
		mustRun(t, options{dir: dir, added: nodesOf("dr1"), site: "west"})

		verify(t, dir, "dr1", "dr1", "db.example.com")
		if got := serversIn(t, dir+"/haproxy.cfg"); !slices.Equal(got, servers) {
			t.Errorf("the main site's HAProxy lists %v, want %v", got, servers)
		}
		if got := configOf(t, dir, "dr1").Str(config.Site); got != "west" {
			t.Errorf("the new node has the site %q", got)
		}
	})
}
