package setup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

// Each directory in testdata is the unedited result of the released version in its name. Its secrets protect nothing.
// To record a release, run its program in an empty directory, and copy prod:
//
//	echo 'maxmemory 8gb' >settings.conf
//	foxtail init prod fox1 fox2=10.0.0.2 fox3 --archive /backup/fox --name db.example.com --config settings.conf

// forEachRelease runs test on a copy of each recorded directory, before and after the nodes' certificates have expired.
// The clock is virtual, so the recordings never grow older than that.
func forEachRelease(t *testing.T, test func(t *testing.T, dir string)) {
	recordings, err := filepath.Glob("testdata/*")
	if err != nil || len(recordings) == 0 {
		t.Fatalf("there is no recording: %v", err)
	}
	for _, recording := range recordings {
		for name, age := range map[string]time.Duration{"new": day, "expired": nodeLifetime + day} {
			t.Run(filepath.Base(recording)+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					dir := t.TempDir()
					if err := os.CopyFS(dir, os.DirFS(recording)); err != nil {
						t.Fatal(err)
					}
					ca := slices.Collect(certificatesIn(read(t, dir+"/ca.crt")))[0]
					time.Sleep(time.Until(ca.NotBefore.Add(age)))
					test(t, dir)
				})
			})
		}
	}
}

func TestDirectoryOfAReleaseGetsAnotherNode(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, dir string) {
		before := contents(t, dir)
		mustRun(t, options{dir: dir, added: nodesOf("fox4")})

		verify(t, dir, "fox4", "fox4", "db.example.com")
		cfg := configOf(t, dir, "fox4")
		for name, want := range map[string]string{
			"join": "fox1:6379,10.0.0.2:6379,fox3:6379,fox4:6379", "archive": "/backup/fox",
			"requirepass": strings.TrimSpace(before["secrets/node.password"]),
		} {
			if got := cfg.Lookup(name); got != want {
				t.Errorf("%s: got %q, want %q", name, got, want)
			}
		}
		backupKey := read(t, dir+"/nodes/fox4/foxtail-backup.key")
		if cfg.Int(config.Maxmemory) != 8<<30 || backupKey != before["secrets/backup.key"] {
			t.Error("the new node lacks the cluster's directives or its backup key")
		}

		for _, name := range changedSince(t, before, dir) {
			isKeyOrCertificate := slices.Contains([]string{".key", ".crt", ".password"}, filepath.Ext(name))
			if isKeyOrCertificate && before[name] != "" {
				t.Errorf("%s has changed", name)
			}
		}
	})
}

func TestDirectoryOfAReleaseRenewsItsCertificates(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, dir string) {
		before := contents(t, dir)
		mustRun(t, options{dir: dir, renews: true})

		var want []string
		for _, n := range nodesOf("fox1 fox2=10.0.0.2 fox3") {
			verify(t, dir, n.Name, n.Host, "db.example.com")
			want = append(want, n.file(nodeCertificateFile), n.file(nodeKeyFile))
		}
		if got := changedSince(t, before, dir); !slices.Equal(got, want) {
			t.Errorf("changed %v, want %v", got, want)
		}
	})
}
