package setup

import (
	"strings"
	"testing"
)

// A machine may have the last copy of a backup key, if the directory was generated again without its secrets.
func TestStepsKeepTheFilesThatTheyReplaceOnANode(t *testing.T) {
	t.Parallel()
	o := example(t)
	for _, c := range []struct {
		options
		nodes int
	}{{o, 3}, {options{dir: o.dir, added: nodesOf("fox4")}, 1}} {
		out := mustRun(t, c.options)
		copies := strings.Count(out, " foxtail-backup.key foxtail.profile | ssh ")
		if kept := strings.Count(out, "'tar -C /etc --backup=numbered -xf - "); copies != c.nodes || kept != c.nodes {
			t.Errorf("%d commands copy the key, and %d keep the former one, want %d:\n%s", copies, kept, c.nodes, out)
		}
	}
}

// A reload waits for a node that is still starting, and that node may need the next node's new certificate.
func TestRenewalDoesNotWaitForAStartingNode(t *testing.T) {
	t.Parallel()
	o := example(t)
	mustRun(t, o)
	if out := mustRun(t, options{dir: o.dir, renews: true}); strings.Count(out, "reload --no-block foxtail'") != 3 {
		t.Errorf("the steps are:\n%s", out)
	}
}

func TestStepsNameAnArchiveThatTheServiceCannotUse(t *testing.T) {
	t.Parallel()
	for archive, isClosed := range map[string]bool{
		"/var/backups/fox": true, "/tmp": true, "/home/ann/fox": true, "//root/fox/": true, "/mnt/../tmp/fox": true,
		"/run/foxtail/fox": true, "/var/lib/foxtail-archive": true,
		"/backup/fox": false, "/mnt/var": false, "/various": false, "/var/lib/foxtail/archive": false,
		"s3://tmp/fox": false, "": false,
	} {
		text := startStep("prod", &spec{Archive: archive}, nil).text
		if strings.Contains(text, "cannot use that place. Unless you have changed the unit") != isClosed {
			t.Errorf("the step for %q is: %s", archive, text)
		}
	}
}
