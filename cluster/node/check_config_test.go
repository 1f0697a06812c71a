package node

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestCheckConfigNamesMistakesAndWritesNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	now := time.Now()
	files := map[string]string{
		"good.pem":    selfSignedPEM(t, "good", 1, now.Add(-day), now.Add(90*day)),
		"due.pem":     selfSignedPEM(t, "due", 2, now.Add(-90*day), now.Add(day)),
		"expired.pem": selfSignedPEM(t, "expired", 3, now.Add(-2*day), now.Add(-day)),
		"good.acl":    "user default on >sesame +ping",
		"bad.acl":     "user ann on >sesame +gett",
		"empty.acl":   "# no users",
		"node.conf":   "port 7000",
	}
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	secure := func(name string) string {
		return "--tls-port 7001 --tls-ca-cert-file good.pem --tls-cert-file " + name + " --tls-key-file " + name
	}

	for _, test := range []struct{ args, says, fails string }{
		{args: "--dir data --logfile log --pidfile pid --archive archive --control-socket socket"},
		{args: "--dir . --aclfile good.acl --requirepass sesame"},
		{args: secure("good.pem") + " --tls-cluster yes"},
		{args: "node.conf --port 7001", says: `ignored="node.conf:1 (7000)" used="flag --port (7001)"`},
		{args: "--dir . --aclfile empty.acl", says: "ACL DELUSER"},
		{args: "--dir . --aclfile good.acl --requirepass other", says: "requirepass is overridden"},
		{args: "--maxmemory 2048", says: "without a unit means bytes"},
		{args: "--maxmemory 1mb --archive archive --archive-keep 1h"},
		{args: "--archive-key-file good.pem", fails: "archive-key-file: good.pem is not a backup key"},
		{args: "--archive archive --archive-key-file missing", fails: "cannot read the backup key"},
		{args: "--archive archive --archive-keep 6m", fails: "ambiguous"},
		{args: secure("good.pem") + " --port 0 --join 127.0.0.1:7001", says: "set tls-cluster yes"},
		{args: secure("good.pem") + " --port 0 --join 127.0.0.1:7001 --tls-cluster yes"},
		{args: "--logfile missing/log", says: "directory of logfile"},
		{args: secure("due.pem"), says: "expires soon"},
		{args: secure("due.pem") + " --tls-cluster yes", says: "expires soon", fails: "unknown authority"},
		{args: secure("expired.pem"), says: "has expired", fails: "valid only from"},
		{args: secure("missing.pem"), fails: "missing.pem"},
		{args: "--dir . --aclfile bad.acl", fails: "bad.acl:1"},
		{args: "--rename-command gett x", fails: "gett"},
		{args: "--http-port 6379", fails: "port and http-port"},
		{args: "--port 60000"},
		{args: "--port 60000 --rest-port 25000", fails: "cluster-port and rest-port are both 25000"},
		{args: "--await-refill yes", fails: "control-socket"},
		{args: "--archive archive --archive-keep soon", fails: "archive"},
		{args: "--dir node.conf", fails: "not a directory"},
	} {
		cfg, err := config.Load(strings.Fields(test.args), nil)
		if err != nil {
			t.Fatal(err)
		}

		var out strings.Builder
		err = checkConfig(cfg, &out)
		if (err == nil) != (test.fails == "") || !strings.Contains(fmt.Sprint(err), test.fails) {
			t.Errorf("%s: the error is %v, want %q", test.args, err, test.fails)
		}
		if (out.Len() == 0) != (test.says == "") || !strings.Contains(out.String(), test.says) {
			t.Errorf("%s: the output is %q, want %q", test.args, &out, test.says)
		}
	}

	if left, err := os.ReadDir("."); len(left) != len(files) {
		t.Errorf("the checks have left the files %v (%v)", left, err)
	}
}
