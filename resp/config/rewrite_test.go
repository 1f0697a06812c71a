package config

import (
	"errors"
	"flag"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

var rewriteSeed = flag.Uint64("seed", 0, "the first seed of TestRewrittenFileGivesTheSameConfiguration")

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func randomValue(r *rand.Rand, d *Directive) string {
	return pick(r, slices.Concat(d.Values, []string{d.Default, "", " ", "yes", "no", "0", "1", "7", "-1", "64mb", "60 9",
		"KEA", "pubsub 1 2 3", "a b", `""`, "'", `\`, "#", "x\nuser evil on", "\x00\xff", "ä\u00a0"})...)
}

func randomFile(r *rand.Rand) string {
	lines := []string{
		pick(r, "", "requirepass old", "user default on nopass sanitize-payload ~* &* +@all",
			"user default on "+hashRule("old")+" ~* &* +@all", "requirepass old\nuser default on ~* +@all "+hashRule("old"),
			"USER default on nopass ~* +@all -flushall", "user default on >old ~* +@all", "user default off",
			`user default reset on ">o d" >b <b "~it's" (~k +get)`),
		pick(r, "", `user ann on ">a b" ~* +@all`),
		pick(r, "", "save 900 1\nsave 300 10"),
		pick(r, "", "LUA-TIME-LIMIT 9\n  timeout 1\ntimeout 2"),
		pick(r, "", "client-output-buffer-limit normal 1 1 1\nclient-output-buffer-limit replica 2 2 2"),
		pick(r, "# user default isn't here", rewriteSignature),
	}
	r.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	return strings.Join(lines, pick(r, "\n", "\r\n"))
}

// usersOf describes the users that a new node would have with this configuration, including the effect of any CONFIG
// SET requirepass.
func usersOf(t *testing.T, c *Config) string {
	others := ""
	defaultLine := "user default on ~* &* +@all " + c.passwordRule()
	for _, line := range c.UserLines() {
		if strings.HasPrefix(line.Value, "user default ") {
			defaultLine = line.Value
		} else {
			others += line.Value + "\n"
		}
	}
	if c.rewrite["requirepass"] {
		defaultLine += " resetpass " + c.passwordRule()
	}

	user, fault := engine.ParseACLUser(defaultLine, nil)
	if fault != "" {
		t.Fatal(fault)
	}
	return others + user.Describe()
}

func TestRewrittenFileGivesTheSameConfiguration(t *testing.T) {
	for i := range tier.Size(10, 300, 3000) {
		seed := *rewriteSeed + uint64(i)
		r := rand.New(rand.NewPCG(seed, 0))
		c, _, err := start{file: randomFile(r)}.load(t)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}

		for range 2 {
			for _, d := range table {
				if r.IntN(3) > 0 {
					// A refused value must not affect the rewritten file either.
					_ = c.Set([]Pair{{d.Name, randomValue(r, &d)}})
				}
			}
			if err := c.Rewrite(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			again, err := Load(c.args, nil)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}

			for _, d := range table {
				h := Handle[[]string]{d.Name}
				hasSameWords := d.Kind == Words && slices.Equal(again.Words(h), c.Words(h))
				if got, want := again.Str(h), c.Str(h); got != want && !hasSameWords {
					t.Fatalf("seed %d: %s is %q, want %q", seed, d.Name, got, want)
				}
			}
			if got, want := usersOf(t, again), usersOf(t, c); got != want {
				t.Fatalf("seed %d: the users are\n%s\nwant\n%s", seed, got, want)
			}
			c = again
		}
	}
}

func TestRewriteRefusesAFileThatWouldNotStart(t *testing.T) {
	const open = "user default on nopass ~* +@all"
	for _, s := range []start{{file: "include " + write(t, "base.conf", open)}, {file: "hz 1", flags: "--" + open}} {
		c, _, err := s.load(t)
		if err == nil {
			err = c.Set([]Pair{{"requirepass", "sesame"}})
		}
		if err != nil {
			t.Fatal(err)
		}

		if err := c.Rewrite(); err == nil || !strings.Contains(err.Error(), "contradicts requirepass") {
			t.Errorf("%q: the rewrite returned %v", s, err)
		}
		if got, err := os.ReadFile(c.File()); err != nil || string(got) != s.file {
			t.Errorf("%q: the file is now %q, %v", s, got, err)
		}
	}
}

func TestSecondRewriteKeepsAnEditedPassword(t *testing.T) {
	c, _, err := start{file: "user default on >old ~* +@all"}.load(t)
	if err != nil {
		t.Fatal(err)
	}

	const edited = "user default on >new ~* +@all\n"
	err = errors.Join(
		c.Set([]Pair{{"requirepass", ""}}),
		c.Rewrite(),
		os.WriteFile(c.File(), []byte(edited), 0o600),
		c.Rewrite(),
	)
	if err != nil {
		t.Fatal(err)
	}

	if got, err := os.ReadFile(c.File()); err != nil || !strings.HasPrefix(string(got), edited) {
		t.Errorf("the file is now %q, %v", got, err)
	}
}
