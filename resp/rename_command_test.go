package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestRenameCommandReplacesOrDisablesCommand(t *testing.T) {
	h := newHarness(t, "--rename-command", "FLUSHALL", "", "set", "Put", "--rename-command", "CONFIG", "secret")
	c := h.dial()
	c.expect("-ERR unknown command 'SET', with args beginning with: 'a' '1' \r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "PUT", "a", "1")
	c.expect("-ERR unknown command 'flushall', with args beginning with: \r\n", "flushall")
	c.expect("$1\r\n1\r\n", "GET", "a")
	c.expect("-ERR unknown command 'config', with args beginning with: 'GET' 'port' \r\n", "config", "GET", "port")
	c.expect("*2\r\n$4\r\nport\r\n$4\r\n6379\r\n", "Secret", "GET", "port")
	c.expect("-ERR unknown command 'config', with args beginning with: 'GET' 'port' \r\n", "config", "GET", "port")

	c.expect("+OK\r\n", "MULTI")
	c.expect("+QUEUED\r\n", "put", "a", "2")
	c.expect("-ERR unknown command 'SET', with args beginning with: 'a' '3' \r\n", "SET", "a", "3")
	c.expect("-EXECABORT Transaction discarded because of previous errors.\r\n", "EXEC")
	c.expect("$1\r\n1\r\n", "GET", "a")

	own := h.dial()
	own.ServePage()
	own.expect("+OK\r\n", "SET", "a", "4")
}

// The stock redis.conf suggests a name of 40 hexadecimal digits.
func TestRenameCommandAcceptsALongName(t *testing.T) {
	name := strings.Repeat("0a1b", 10)
	c := newHarness(t, "--rename-command", "CONFIG", name).dial()
	c.expect("*2\r\n$4\r\nport\r\n$4\r\n6379\r\n", strings.ToUpper(name), "GET", "port")
	c.expectError("ERR unknown command", name[:32], "GET", "port")
	c.expectError("ERR unknown command", name+"0", "GET", "port")
}

func TestRenamedCommandsAreDescribed(t *testing.T) {
	plain := newHarness(t).dial()
	c := newHarness(t, "--rename-command", "FLUSHALL", "", "set", "Put", "config", "secret").dial()
	for _, what := range []string{"INFO", "DOCS"} {
		c.expect(plain.do("COMMAND", what, "set", "config|get"), "COMMAND", what, "PUT", "secret|get")
		c.expect(plain.do("COMMAND", what, "x", "y", "z"), "COMMAND", what, "set", "config|get", "flushall")
	}
	c.expect("*1\r\n$7\r\nflushdb\r\n", "COMMAND", "LIST", "FILTERBY", "PATTERN", "flush*")
	c.expect("*0\r\n", "COMMAND", "LIST", "FILTERBY", "PATTERN", "secret*")
	c.expect("*1\r\n$1\r\na\r\n", "COMMAND", "GETKEYS", "put", "a", "1")
	c.expect("*1\r\n$1\r\na\r\n", "COMMAND", "GETKEYS", "ONCE", "s", "1", "put", "a", "1")
	c.expect("-ERR Invalid command specified\r\n", "COMMAND", "GETKEYS", "set", "a", "1")
	all, _ := parseReply(plain.do("COMMAND"))
	left, _ := parseReply(c.do("COMMAND"))
	c.expect(fmt.Sprintf(":%d\r\n", len(left.elements)), "COMMAND", "COUNT")
	if len(left.elements) != len(all.elements)-1 {
		t.Errorf("%d of %d commands are left", len(left.elements), len(all.elements))
	}
}

func TestInvalidRenameCommandPreventsStartup(t *testing.T) {
	for _, test := range []struct{ given, want string }{
		{`nosuch x`, "there is no command 'nosuch'"},
		{`get set`, "'set' is already in use"},
		{`get x set X`, "'x' is already in use"},
		{`get x GET y`, "there is no command 'GET'"},
	} {
		cfg, err := config.Load(append([]string{"--rename-command"}, strings.Fields(test.given)...), nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = NewServer(Options{Config: cfg}); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %s", test.given, err, test.want)
		}
	}
	if _, err := config.Load([]string{"--rename-command", "get"}, nil); err == nil {
		t.Error("half a pair was taken")
	}
}

func TestRenamesOfTheConfigurationHideCommandsFromScripts(t *testing.T) {
	expand := strings.NewReplacer(" del", "\tDEL\tsesame", " keys", "\tkeys\t\"\"", "level old", fmt.Sprint("level ",
		engine.HiddenCommandsLevel-1), "level new", fmt.Sprint("level ", engine.HiddenCommandsLevel))
	for _, test := range []struct{ name, steps, want, differing string }{
		{"the first start", "0 del; 1 del", "del", ""},
		{"an added line", "0; 0 del", "del", ""},
		{"an edited line", "0 del; 0 keys", "keys", ""},
		{"a removed line", "0 del; 0", "", ""},
		{"a joining node with other lines", "0; 1 del", "", "1"},
		{"a rolling upgrade", "level old; 0; 1; 1 del; 0 del; level new", "del", ""},
		{"an upgrade by new nodes", "level old; 0; 1 del; wipe 0; 0 del; level new", "del", ""},
		{"a backup without the directive", "0; restore; 0 del", "del", ""},
		{"a backup with the directive", "0 keys; restore; 0 del", "keys", "0"},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := newFileCluster(t)
			for step := range strings.SplitSeq(expand.Replace(test.steps), "; ") {
				step, rename, hasRename := strings.Cut(step, "\t")
				c.commonLines = ""
				if hasRename {
					c.commonLines = "rename-command " + rename + "\n"
				}
				c.do(step)
			}

			settings, _ := c.state.Settings()
			if got := settings[config.ScriptHiddenCommands.Name()]; got != test.want {
				t.Errorf("the hidden commands are %q, want %q", got, test.want)
			}
			if got := c.nodesWithField("directives_differ"); got != test.differing {
				t.Errorf("the nodes %q report a difference, want %q", got, test.differing)
			}
			if strings.Contains(fmt.Sprint(settings), "sesame") {
				t.Errorf("the replicated settings have the new name: %v", settings)
			}
		})
	}
}

func TestOnlyOriginalNamesCanBeHidden(t *testing.T) {
	h := newHarness(t, "--rename-command", "del", "sesame")
	h.setLevel(engine.Level)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "k", "1")
	for _, name := range []string{"sesame", "flushal", "object|freq"} {
		want := "script-hidden-commands: there is no command '" + name +
			"': give the original names, without subcommands"
		c.expect("-ERR "+want+"\r\n", "CONFIG", "SET", "script-hidden-commands", "get "+name)

		cfg, err := config.Load([]string{"--script-hidden-commands", name}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err = NewServer(Options{Config: cfg}); err == nil || err.Error() != want {
			t.Errorf("a start with %s: got %v, want %s", name, err, want)
		}
	}

	c.expect("+OK\r\n", "CONFIG", "SET", "script-hidden-commands", "GET")
	if got := c.do("EVAL", "return redis.call('get', 'k')", "0"); !strings.HasPrefix(got, "-ERR Unknown Redis") {
		t.Errorf("a script has called a hidden command: %q", got)
	}
}
