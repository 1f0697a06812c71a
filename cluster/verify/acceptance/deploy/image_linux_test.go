package deploy

import (
	"encoding/pem"
	"errors"
	"net/http/httptest"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
)

// certificate returns a self-signed certificate and its key. The options are passed to openssl req.
func certificate(t *testing.T, options ...string) (cert, key string) {
	dir := t.TempDir()
	run(t, "openssl", append([]string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN=node", "-keyout", dir + "/key", "-out", dir + "/cert"}, options...)...)
	return read(t, dir+"/cert"), read(t, dir+"/key")
}

func TestImageIsHealthy(t *testing.T) {
	need(t, "openssl")
	if !isIsolated(t) {
		return
	}
	cert, key := certificate(t)
	const password = "FOXTAIL_REQUIREPASS=secret "
	const secure = "FOXTAIL_PORT=0 FOXTAIL_TLS_PORT=6380 FOXTAIL_TLS_CERT_FILE=/cert FOXTAIL_TLS_KEY_FILE=/key "
	const authority, noPages = "FOXTAIL_TLS_CA_CERT_FILE=/cert ", "FOXTAIL_HTTP_PORT=0"
	for name, given := range map[string]struct{ env, args string }{
		"nothing":         {},
		"a password":      {env: password},
		"other ports":     {env: password + "FOXTAIL_PORT=7000 FOXTAIL_HTTP_PORT=7001"},
		"arguments":       {args: "--port 7000 --requirepass secret"},
		"a file":          {args: "/redis.conf"},
		"moved pages":     {env: password, args: "--http-port 7001"},
		"no pages":        {env: password + "FOXTAIL_PORT=7000 " + noPages},
		"a secret":        {env: "FOXTAIL_REQUIREPASS_FILE=/secret " + noPages},
		"TLS":             {env: password + secure + authority},
		"TLS as argument": {args: "--port 0 --tls-port 6380 --tls-cert-file /cert --tls-key-file /key", env: authority},
		"TLS, no pages":   {env: password + secure + authority + noPages},
		"no authority":    {env: password + secure + "FOXTAIL_TLS_AUTH_CLIENTS=no " + noPages},
	} {
		t.Run(name, func(t *testing.T) {
			c := newContainer(t, strings.Fields(given.env)...)
			write(t, c.root+"/cert", cert)
			write(t, c.root+"/key", key)
			write(t, c.root+"/secret", "secret\n")
			write(t, c.root+"/redis.conf", "port 7000\nrequirepass secret\n")
			if out, err := c.command(c.health...).CombinedOutput(); !strings.Contains(string(out), "refused") {
				t.Errorf("before the start, the health check says %q: %v", out, err)
			}
			c.run(strings.Fields(given.args)...)
			c.waitHealthy()
		})
	}
	t.Run("not without the others", func(t *testing.T) {
		c := newContainer(t)
		c.run("--join", "127.0.0.1:7000")
		harness.Within(t, harness.WaitMax, "the reason", func() error {
			out, err := c.command(c.health...).CombinedOutput()
			if err == nil {
				t.Fatal("it is healthy")
			}
			if !strings.Contains(string(out), "has not joined") {
				return errors.New(string(out))
			}
			return nil
		})
	})
}

func TestImageWithoutPasswordRefusesOtherMachines(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	const outside = "192.0.2.1" // in the test's own network namespace
	run(t, "ip", "address", "add", outside+"/32", "dev", "lo")
	c := newContainer(t)
	c.run()
	c.waitHealthy()

	conn, err := harness.Dial(outside + ":6379")
	must(t, err)
	defer conn.Close()
	if reply, err := conn.Receive(); err != nil || !strings.Contains(reply.Str, "FOXTAIL_REQUIREPASS") {
		t.Errorf("the client gets %q (%v), want a refusal that names the variable", reply.Str, err)
	}
}

func TestImageRunsAsAnyUser(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	c := newContainer(t)
	c.user = syscall.Credential{Uid: 1000}
	c.run()
	c.waitHealthy()

	if open := run(t, "find", c.root+"/data", "-mindepth", "1", "-perm", "/077"); open != "" {
		t.Errorf("other users have access to:\n%s", open)
	}
}

func TestPermissionErrorInDataDirectorySuggestsFix(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	for name, test := range map[string]struct{ prepare, args string }{
		"durable":         {prepare: "chmod 755 ."},
		"in memory":       {"chmod 700 .", "--appendonly no"},
		"save points":     {"chmod 755 .", "--appendonly no --save 60 1"},
		"a subdirectory":  {"chmod 755 .", "--dir /data/a/b"},
		"a log file":      {"chmod 755 .", "--logfile /data/log"},
		"a lock of root":  {prepare: "install -m 600 /dev/null LOCK"},
		"a dump of root":  {prepare: "install -m 600 /dev/null dump.rdb"},
		"members of root": {"install -m 600 /dev/null members-10.0.0.1_16379", "--appendonly no"},
		"a refill":        {"chmod 700 .", "refill"},
		"a quota":         {"chmod 700 .", "--dir-quota 1gb"},
		"an ACL file":     {"install -m 600 /dev/null users.acl", "--aclfile /data/users.acl"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newContainer(t)
			run(t, "env", "-C", c.root+"/data", "sh", "-c", "chown 0 . && "+test.prepare)

			var out strings.Builder
			cmd := c.command(slices.Concat(c.entrypoint, strings.Fields(test.args))...)
			cmd.Stdout, cmd.Stderr = &out, &out
			must(t, cmd.Start())
			defer time.AfterFunc(harness.WaitMax, func() { t.Errorf("the node runs: %v", cmd.Process.Kill()) }).Stop()
			err := cmd.Wait()

			namesRemedy := strings.Contains(out.String(), "chown -R 65532 /data")
			if err == nil || !namesRemedy || strings.Contains(out.String(), "delete") {
				t.Errorf("the node ends with %v:\n%s", err, &out)
			}
		})
	}
}

func TestMountedFileOverridesTheImage(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	c := newContainer(t)
	write(t, c.root+"/redis.conf", "bind 127.0.0.1\nprotected-mode no\ndir ./\n")
	c.run("redis-server", "/redis.conf")
	c.waitHealthy()

	for name, want := range map[string]string{
		"bind": "127.0.0.1", "http-bind": "127.0.0.1 -::1", "protected-mode": "no", "dir": "/data",
	} {
		reply, err := harness.Ask("127.0.0.1:6379", "CONFIG", "GET", name)
		must(t, err)
		if got := reply.Elems[1].Str; got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
}

func TestImageHasCACertificatesTimeZonesAndTempDirectory(t *testing.T) {
	if !isIsolated(t) {
		return
	}
	bucket := s3mem.New()
	must(t, bucket.CreateBucket("bucket"))
	s3 := httptest.NewTLSServer(gofakes3.New(bucket).Server())
	defer s3.Close()
	// Make the S3 server's certificate the system's trusted CA. The bind mount is visible only in this test's mount
	// namespace.
	const authorities = "/etc/ssl/certs/ca-certificates.crt"
	own := t.TempDir() + "/authorities"
	write(t, own, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s3.Certificate().Raw})))
	mount(t, own, authorities, "", syscall.MS_BIND)

	c := newContainer(t, "AWS_ENDPOINT_URL="+s3.URL, "AWS_REGION=here", "AWS_ACCESS_KEY_ID=a",
		"AWS_SECRET_ACCESS_KEY=b", "TZ=Asia/Kolkata")
	c.run("--logfile", "/data/log")
	c.waitHealthy()
	_, err := harness.Ask("127.0.0.1:6379", "SET", "a", "1")
	must(t, err)
	output(t, c.command("foxtail", "backup", "s3://bucket/fox"))
	output(t, c.command("foxtail", "check", "s3://bucket/fox"))
	output(t, c.command("foxtail", "export", "/tmp/dump.rdb"))
	write(t, c.root+"/appendonly.aof", string(client.AppendCommand(nil, "SET", "b", "2")))
	output(t, c.command("foxtail", "import", "/appendonly.aof")) // Importing an AOF needs a temporary file.
	if log := read(t, c.root+"/data/log"); !strings.Contains(log, "+05:30 ") {
		t.Errorf("the log is not in the time zone of TZ:\n%s", log)
	}
}
