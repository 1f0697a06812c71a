package setup

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/config"
)

func nodesOf(text string) (nodes []node) {
	for word := range strings.FieldsSeq(text) {
		nodes = append(nodes, parseNode(word))
	}
	return nodes
}

func try(t *testing.T, o options, out io.Writer) error {
	o.timeout = time.Minute
	return o.run(t.Context(), out)
}

// mustRun runs a command, and returns its output.
func mustRun(t *testing.T, o options) string {
	t.Helper()
	var out strings.Builder
	if err := try(t, o, &out); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

// example returns the command line of the manual, for a directory that does not exist yet.
func example(t *testing.T) options {
	return options{dir: t.TempDir() + "/prod", nodes: nodesOf("fox1 fox2 fox3"), archive: "/backup/fox"}
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func save(t *testing.T, path, text string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

func link(t *testing.T, path, target string) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.Symlink(target, path)); err != nil {
		t.Fatal(err)
	}
	return path
}

// contents returns the text of each file below dir, by relative path.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[name] = read(t, dir+"/"+name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// changedSince returns the names of the files that are new or have other contents.
func changedSince(t *testing.T, before map[string]string, dir string) []string {
	t.Helper()
	files := contents(t, dir)
	maps.DeleteFunc(files, func(name, text string) bool { return before[name] == text })
	return slices.Sorted(maps.Keys(files))
}

func configOf(t *testing.T, dir, name string) *config.Config {
	t.Helper()
	cfg, err := config.Parse("foxtail.conf", read(t, dir+"/nodes/"+name+"/foxtail.conf"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// verify checks that a node's certificate fits its key, and that the directory's CA vouches for it as a client, and as
// a server with each of the hosts.
func verify(t *testing.T, dir, name string, hosts ...string) *x509.Certificate {
	t.Helper()
	files := dir + "/nodes/" + name + "/foxtail-tls/"
	pair, err := tls.LoadX509KeyPair(files+"node.crt", files+"node.key")
	if err != nil {
		t.Fatal(err)
	}
	roots := poolOf(read(t, dir+"/ca.crt"))
	checks := []x509.VerifyOptions{{Roots: roots, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}}
	for _, host := range hosts {
		checks = append(checks, x509.VerifyOptions{Roots: roots, DNSName: host})
	}
	for _, check := range checks {
		if _, err := pair.Leaf.Verify(check); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	return pair.Leaf
}

func TestNewDirectoryHasItsLayoutAndPrintsNoSecret(t *testing.T) {
	t.Parallel()
	o := example(t)
	o.nodes = nodesOf("fox1 b=10.0.0.2 c=2001:db8::3")
	o.names = []string{"db.example.com", "*.db.example.com", "10.0.0.100"}
	out := mustRun(t, o)

	for name, want := range map[string]fs.FileMode{
		".": 0o700, "secrets": 0o700, "secrets/ca.key": 0o600, "secrets/backup.key": 0o600, "init.json": 0o600,
		"ca.crt": 0o644, "admin.profile": 0o644, "haproxy.cfg": 0o644, "prometheus/foxtail-password": 0o640,
		"nodes/b/foxtail.conf": 0o640, "nodes/b/foxtail-backup.key": 0o640, "nodes/b/foxtail.profile": 0o644,
		"nodes/b/foxtail-tls": 0o755, "nodes/b/foxtail-tls/node.key": 0o640, "nodes/b/foxtail-tls/node.crt": 0o644,
	} {
		if info, err := os.Stat(o.dir + "/" + name); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: got %v, %v; want the mode %v", name, info, err, want)
		}
	}
	files := contents(t, o.dir)
	for name, text := range files {
		if !strings.Contains(out, "created   "+o.dir+"/"+name+"\n") {
			t.Errorf("the output lacks %s", name)
		}
		lines := strings.Split(strings.TrimSpace(text), "\n")
		if strings.HasPrefix(name, "secrets/") && strings.Contains(out, lines[len(lines)/2]) {
			t.Errorf("the output has the secret in %s", name)
		}
		for _, secret := range []string{"secrets/ca.key", "secrets/admin.password"} {
			if name != secret && strings.Contains(text, strings.TrimSpace(files[secret])) {
				t.Errorf("%s has the contents of %s", name, secret)
			}
		}
	}

	cfg := configOf(t, o.dir, "b")
	for name, want := range map[string]string{
		"node-name": "b", "join": "fox1:6379,10.0.0.2:6379,[2001:db8::3]:6379", "archive": "/backup/fox",
		"requirepass": strings.TrimSpace(files["secrets/node.password"]), "bind": "* -::*",
		"archive-key-file": "/etc/foxtail-backup.key",
	} {
		if got := cfg.Lookup(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if !strings.Contains(files["nodes/b/foxtail-backup.key"], "AGE-SECRET-KEY-PQ-") {
		t.Error("the backup key is not of the post-quantum kind")
	}
	leaf := verify(t, o.dir, "c", "2001:db8::3", "localhost", "127.0.0.1", "db.example.com", "x.db.example.com",
		"10.0.0.100")
	if got := leaf.NotAfter.Sub(leaf.NotBefore); got != 825*24*time.Hour {
		t.Errorf("the certificate lasts %v", got)
	}
}

func TestRepeatedCommandChangesNothing(t *testing.T) {
	t.Parallel()
	first := example(t)
	adding := options{dir: first.dir, added: nodesOf("fox5 fox3=fox4")}
	mustRun(t, first)
	mustRun(t, adding)
	before := contents(t, first.dir)
	for _, o := range []options{first, adding, {dir: first.dir}} {
		out := mustRun(t, o)
		changed := changedSince(t, before, o.dir)
		if changed != nil || strings.Count(out, "unchanged ") != len(before) {
			t.Errorf("%+v changed %v:\n%s", o, changed, out)
		}
	}
}

// interruptingWriter fails after a number of lines, and thereby ends a run between two files.
type interruptingWriter struct{ lines int }

func (w *interruptingWriter) Write(p []byte) (int, error) {
	w.lines--
	if w.lines < 0 {
		return 0, io.ErrClosedPipe
	}
	return len(p), nil
}

func TestInterruptedRunCanBeRepeated(t *testing.T) {
	t.Parallel()
	for _, lines := range []int{0, 4, 5, 6, 17} { // after the CA's key, the secrets, ca.crt, init.json and a node's key
		o := example(t)
		o.nodes = o.nodes[:1]
		if err := try(t, o, &interruptingWriter{lines}); !errors.Is(err, io.ErrClosedPipe) {
			t.Fatalf("after %d lines: %v", lines, err)
		}
		before := contents(t, o.dir)
		save(t, o.dir+"/.init.json123", "the remains of a write")

		mustRun(t, o)
		verify(t, o.dir, "fox1", "fox1")
		for _, name := range changedSince(t, before, o.dir) {
			if before[name] != "" && !strings.HasSuffix(name, "node.key") {
				t.Errorf("after %d lines, the repetition has replaced %s", lines, name)
			}
		}
	}
}

func TestSimultaneousRunsShareTheirSecrets(t *testing.T) {
	t.Parallel()
	o := example(t)
	outputs := make([]strings.Builder, 3)
	var runs sync.WaitGroup
	for i := range outputs {
		runs.Go(func() {
			if err := try(t, o, &outputs[i]); err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
	all := outputs[0].String() + outputs[1].String() + outputs[2].String()
	if got, want := strings.Count(all, "created "), len(contents(t, o.dir)); got != want {
		t.Errorf("%d files were created, want %d", got, want)
	}
}

func TestBadArgumentsWriteNothing(t *testing.T) {
	t.Parallel()
	withConfig := func(text string) options {
		return options{configFile: save(t, t.TempDir()+"/more.conf", text)}
	}
	for _, c := range []struct {
		options
		want string
	}{
		{options{nodes: nodesOf("../x")}, "A name starts with"},
		{options{nodes: nodesOf("a,b")}, "A name starts with"},
		{options{nodes: nodesOf("=a")}, "A name starts with"},
		{options{nodes: nodesOf("a$(id)")}, "A name starts with"},
		{options{nodes: []node{{Name: "a", Host: "b\nuser x"}}}, "neither a DNS name"},
		{options{nodes: nodesOf("a=-oProxyCommand")}, "neither a DNS name"},
		{options{nodes: nodesOf("a=")}, "neither a DNS name"},
		{options{nodes: nodesOf("10.0.0.999")}, "neither a DNS name"},
		{options{nodes: nodesOf("a=0.0.0.0")}, "neither a DNS name"},
		{options{nodes: nodesOf("a=fe80::1%eth0")}, "neither a DNS name"},
		{options{nodes: nodesOf("fox1:6379")}, "without a port"},
		{options{nodes: nodesOf("a A=b")}, "the same name"},
		{options{nodes: nodesOf("a=::1 b=0::1")}, "the same host"},
		{options{names: []string{"a b"}}, "certificate name"},
		{options{archive: "backup"}, "absolute path"},
		{options{archive: "/a\nrequirepass x"}, "control character"},
		{options{archive: "s3://id:hunter2@bucket"}, "without credentials"},
		{options{archive: "s3://"}, "s3://BUCKET/PREFIX"},
		{options{renews: true}, "only one of"},
		{options{dir: "/a\nb"}, "control"},
		{withConfig("\nmaxmemory much"), "more.conf:2"},
		{withConfig("JOIN a:1"), "more.conf:1: remove join"},
		{withConfig("requirepass hunter2"), "secrets/node.password"},
		{withConfig("include other.conf"), "remove include"},
		{withConfig("port 6379"), "must differ"},
		{withConfig("rest-port 9121"), "http-port and rest-port must differ"},
		{withConfig("sentinel-port 16379"), "cluster-port and sentinel-port must differ"},
		{withConfig("archive-keep 6m"), "more.conf: archive-keep: the retention period \"6m\" is ambiguous"},
		{withConfig("http-port 0"), "must not be 0"},
	} {
		parent := t.TempDir()
		c.dir = parent + "/prod" + c.dir
		if c.nodes == nil {
			c.nodes = nodesOf("fox1")
		}
		err := try(t, c.options, io.Discard)
		if !errors.As(err, new(access.UsageError)) || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%+v: got %v, want %q", c.options, err, c.want)
		}
		if entries, err := os.ReadDir(parent); err != nil || len(entries) > 0 {
			t.Errorf("%+v has created %v: %v", c.options, entries, err)
		}
	}
}

// mustRefuse checks that a command fails, and leaves all files as they are.
func mustRefuse(t *testing.T, o options, want string) {
	t.Helper()
	before := contents(t, o.dir)
	if err := try(t, o, io.Discard); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%+v: got %v, want %q", o, err, want)
	}
	if changed := changedSince(t, before, o.dir); changed != nil {
		t.Errorf("%+v has changed %v", o, changed)
	}
}

func TestUnfitDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, text, want string }{
		{"notes.txt", "", "name a new or empty directory"},
		{"ca.crt", "", "needs its key"},
		{"secrets/ca.key", "text", "no unencrypted private key"},
		{"secrets/backup.key", "text", "not an age identity file"},
		{"secrets/admin.password", "\n", "must be a password"},
		{"secrets/node.password/x", "", "is a directory"},
		{"init.json", `{"version": 2}`, "version 2"},
		{"init.json", `{"version": 1, "nodes": [{"name": "../x", "host": "x"}]}`, "A name starts with"},
	} {
		o := example(t)
		save(t, o.dir+"/"+c.name, c.text)
		mustRefuse(t, o, c.want)
	}
	for _, o := range []options{{}, {renews: true}, {added: nodesOf("a")}, {createsUsers: true}} {
		o.dir = t.TempDir()
		mustRefuse(t, o, "has not generated this directory")
	}
}

func TestExistingClusterKeepsItsArgumentsAndSecrets(t *testing.T) {
	t.Parallel()
	o := example(t)
	mustRun(t, o)
	for _, other := range []options{
		{nodes: nodesOf("fox1 fox2"), archive: o.archive},
		{nodes: o.nodes},
		{nodes: o.nodes, archive: o.archive, names: []string{"db"}},
		{nodes: o.nodes, archive: o.archive, configFile: save(t, t.TempDir()+"/c", "maxmemory 2gb")},
	} {
		other.dir = o.dir
		mustRefuse(t, other, "other arguments")
	}
	mustRefuse(t, options{dir: o.dir, added: nodesOf("fox9=fox1")}, "the same host")

	remove(t, o.dir+"/secrets/backup.key")
	mustRefuse(t, o, "secrets/backup.key is missing")
	for _, name := range []string{"secrets/ca.key", "ca.crt"} {
		remove(t, o.dir+"/"+name)
		mustRefuse(t, options{dir: o.dir, renews: true}, name+" is missing")
		mustRefuse(t, options{dir: o.dir, added: nodesOf("fox4")}, name+" is missing")
	}
}

func TestSuppliedSecretsAndOddValuesStayText(t *testing.T) {
	t.Parallel()
	o := example(t)
	o.archive = `/back up/"é" \n #$(id)`
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	const password = `a "b" \x41 'c' #é`
	save(t, o.dir+"/secrets/node.password", "\ufeff"+password+"\r\n")
	save(t, o.dir+"/secrets/ca.key",
		string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})))
	before := contents(t, o.dir)

	mustRun(t, o)
	if cfg := configOf(t, o.dir, "fox1"); cfg.Str(config.Requirepass) != password ||
		cfg.Str(config.Archive) != o.archive {
		t.Errorf("got the password %q and the archive %q", cfg.Str(config.Requirepass), cfg.Str(config.Archive))
	}
	if got := verify(t, o.dir, "fox1", "fox1").SignatureAlgorithm; got != x509.SHA256WithRSA {
		t.Errorf("the certificate is signed with %v", got)
	}
	for name, text := range before {
		if read(t, o.dir+"/"+name) != text {
			t.Errorf("%s was overwritten", name)
		}
	}
}

func TestSecretsAloneRebuildAFittingDirectory(t *testing.T) {
	t.Parallel()
	old, rebuilt := example(t), example(t)
	mustRun(t, old)
	if err := os.CopyFS(rebuilt.dir+"/secrets", os.DirFS(old.dir+"/secrets")); err != nil {
		t.Fatal(err)
	}
	mustRun(t, rebuilt)
	for _, name := range []string{"/nodes/fox1/foxtail.conf", "/nodes/fox1/foxtail-backup.key"} {
		if read(t, old.dir+name) != read(t, rebuilt.dir+name) {
			t.Errorf("%s differs", name)
		}
	}
	save(t, rebuilt.dir+"/ca.crt", read(t, old.dir+"/ca.crt")) // Applications still have the old file.
	verify(t, rebuilt.dir, "fox1", "fox1")
}

func TestChangedInputsUpdateOnlyTheFilesThatUseThem(t *testing.T) {
	t.Parallel()
	o := example(t)
	o.nodes, o.archive = nodesOf("fox1"), ""
	o.configFile = save(t, o.dir+"/more.conf", "maxmemory 8gb\r\ntls-port 7000\r\nhttp-port 7001\r\n")
	mustRun(t, o)
	before := contents(t, o.dir)
	for name, want := range map[string]string{
		"nodes/fox1/foxtail.conf": "\n# maxmemory 1gb\n", "nodes/fox1/foxtail.profile": "addresses 127.0.0.1:7000\n",
		"admin.profile": "addresses fox1:7000\n", "haproxy.cfg": "    server fox1 fox1:7000 port 7001 init-addr",
		"prometheus/prometheus.yml": `      - targets: ["fox1:7001"]` + "\n",
	} {
		if !strings.Contains(before[name], want) || strings.Contains(before[name], "server fox2") {
			t.Errorf("%s lacks %q:\n%s", name, want, before[name])
		}
	}

	save(t, o.configFile, "maxmemory 9gb\ntls-port 7000\nhttp-port 7001")
	save(t, o.dir+"/secrets/node.password", "new")
	out := mustRun(t, o)
	cfg := configOf(t, o.dir, "fox1")
	if cfg.Int(config.Maxmemory) != 9<<30 || cfg.Str(config.Requirepass) != "new" ||
		cfg.Str(config.Join) != "fox1:7000" ||
		cfg.Given(config.Archive) || strings.Count(out, "updated ") != 2 {
		t.Errorf("got\n%s\n%s", read(t, o.dir+"/nodes/fox1/foxtail.conf"), out)
	}
}

func TestAddedNodeComesLastInJoin(t *testing.T) {
	t.Parallel()
	o := example(t)
	mustRun(t, o)
	kept := read(t, o.dir+"/nodes/fox2/foxtail-tls/node.key")
	for _, c := range []struct{ node, join string }{
		{"fox5", "fox1:6379,fox2:6379,fox3:6379,fox5:6379"},
		{"fox1=fox4", "fox2:6379,fox3:6379,fox5:6379,fox4:6379"},
	} {
		n := parseNode(c.node)
		out := mustRun(t, options{dir: o.dir, added: []node{n}})
		verify(t, o.dir, n.Name, n.Host)
		for _, name := range []string{n.Name, "fox2"} {
			if cfg := configOf(t, o.dir, name); cfg.Str(config.Join) != c.join || cfg.Str(config.NodeName) != name {
				t.Errorf("%s has the name %s and join %s, want %s",
					name, cfg.Str(config.NodeName), cfg.Str(config.Join), c.join)
			}
		}
		if !strings.Contains(read(t, o.dir+"/admin.profile"), "addresses "+c.join+"\n") ||
			!strings.Contains(out, "ssh root@"+n.Host+" 'tar") || strings.Contains(out, "root@fox2 'tar") {
			t.Errorf("the profile or the steps do not fit %s:\n%s", n, out)
		}
	}
	if read(t, o.dir+"/nodes/fox2/foxtail-tls/node.key") != kept {
		t.Error("another node has got a new key")
	}
}

func TestRenewalChangesOnlyTheCertificates(t *testing.T) {
	t.Parallel()
	o := example(t)
	o.nodes, o.names = nodesOf("a b"), []string{"db"}
	mustRun(t, o)
	save(t, o.dir+"/nodes/a/foxtail.conf", "edited")
	before := contents(t, o.dir)

	out := mustRun(t, options{dir: o.dir, renews: true})
	want := []string{"nodes/a/foxtail-tls/node.crt", "nodes/a/foxtail-tls/node.key", "nodes/b/foxtail-tls/node.crt",
		"nodes/b/foxtail-tls/node.key"}
	if got := changedSince(t, before, o.dir); !slices.Equal(got, want) || strings.Contains(out, "foxtail.conf") {
		t.Errorf("changed %v, want %v:\n%s", got, want, out)
	}
	verify(t, o.dir, "b", "b", "db")
}

func TestFirstRunRefusesABrokenLink(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"secrets", "secrets/ca.key", "secrets/backup.key", "secrets/node.password", "secrets/admin.password",
		"secrets/prometheus.password", "ca.crt",
	} {
		o := example(t)
		path := link(t, o.dir+"/"+name, "../vault/unmounted")
		err := try(t, o, io.Discard)
		if want := path + ` is a link to "../vault/unmounted"`; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
		if _, err := os.Readlink(path); err != nil {
			t.Errorf("the link is replaced: %v", err)
		}
	}
}

func TestLinkedSecretIsUsed(t *testing.T) {
	t.Parallel()
	o := example(t)
	link(t, o.dir+"/secrets/node.password", save(t, t.TempDir()+"/password", "from-the-vault\n"))
	mustRun(t, o)
	if got := configOf(t, o.dir, "fox1").Str(config.Requirepass); got != "from-the-vault" {
		t.Errorf("the password is %q", got)
	}
}

func TestBrokenLinkInThePlaceOfAGeneratedFileIsReplaced(t *testing.T) {
	t.Parallel()
	o := example(t)
	mustRun(t, o)
	for _, name := range []string{"/ca.crt", "/nodes/fox1/foxtail-tls/node.key"} {
		remove(t, o.dir+name)
		link(t, o.dir+name, "gone")
	}
	mustRun(t, options{dir: o.dir})
	verify(t, o.dir, "fox1", "fox1")
}

func TestPastedBackupKeyReachesTheNodesWithoutBlanks(t *testing.T) {
	t.Parallel()
	identity, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	o := example(t)
	save(t, o.dir+"/secrets/backup.key", "  # pasted\n\t"+identity.String()+" \n")
	mustRun(t, o)
	if got := read(t, o.dir+"/nodes/fox1/foxtail-backup.key"); got != "# pasted\n"+identity.String()+"\n" {
		t.Errorf("the node gets %q", got)
	}
}

func TestRepeatedConfigRevertsEditedDirectivesAsTheHelpSays(t *testing.T) {
	t.Parallel()
	o := example(t)
	o.configFile = save(t, t.TempDir()+"/settings.conf", "maxmemory 2gb\n")
	mustRun(t, o)
	save(t, o.dir+"/init.json", strings.Replace(read(t, o.dir+"/init.json"), "maxmemory 2gb", "maxmemory 3gb", 1))

	mustRun(t, options{dir: o.dir})
	edited := configOf(t, o.dir, "fox1").Int(config.Maxmemory)
	mustRun(t, o)
	repeated := configOf(t, o.dir, "fox1").Int(config.Maxmemory)
	if edited != 3<<30 || repeated != 2<<30 || !strings.Contains(usage, "A repeated --config reverts your edits") {
		t.Errorf("maxmemory is %d after the edit, and %d after the repetition:\n%s", edited, repeated, usage)
	}
}

func TestProfilesPresentACertificateOnlyIfTheNodesRequireOne(t *testing.T) {
	t.Parallel()
	for value, isRequired := range map[string]bool{"yes": true, "optional": false, "no": false} {
		o := example(t)
		o.configFile = save(t, t.TempDir()+"/settings.conf", "tls-auth-clients "+value)
		mustRun(t, o)
		out := mustRun(t, options{dir: o.dir, added: nodesOf("fox1=fox4")})
		if got := configOf(t, o.dir, "fox1").Str(config.TLSAuthClients); got != value {
			t.Errorf("the replacement has tls-auth-clients %s, want %s", got, value)
		}

		files := contents(t, o.dir)
		for _, c := range []struct{ text, part string }{
			{files["admin.profile"], "\ncert nodes/fox2/foxtail-tls/node.crt\nkey nodes/fox2/foxtail-tls/node.key\n"},
			{files["nodes/fox1/foxtail.profile"], "\ncert foxtail-tls/node.crt\nkey foxtail-tls/node.key\n"},
			{out, "Prometheus needs a client certificate"},
		} {
			if strings.Contains(c.text, c.part) != isRequired {
				t.Errorf("with %s, %q must be present: %v\n%s", value, c.part, isRequired, c.text)
			}
		}
	}
}
