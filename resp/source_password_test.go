package resp

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// snapshotHas reports whether a snapshot of the cluster holds the text.
func (c *fileCluster) snapshotHas(text string) bool {
	c.t.Helper()
	snapshot := c.state.Snapshot()
	defer snapshot.Release()
	var file bytes.Buffer
	if _, err := snapshot.WriteTo(&file); err != nil {
		c.t.Fatal(err)
	}
	return strings.Contains(file.String(), text)
}

func TestMasterauthEntersNeitherTheLogNorASnapshot(t *testing.T) {
	for _, password := range []string{"sesame", sealedPrefix + "sesame"} {
		c := newFileCluster(t)
		c.do("0; 1")
		h := c.running[0]
		h.rep.keepLog = true
		h.rep.index = c.state.Applied()
		h.dial().expect("+OK\r\n", "CONFIG", "SET", "primaryauth", password)
		c.do("1; 2")
		c.expectMasterauth(password, password, password, password)

		if c.snapshotHas("sesame") {
			t.Error("a snapshot holds the password")
		}
		for _, entry := range h.rep.log {
			if bytes.Contains(entry.Data, []byte("sesame")) {
				t.Errorf("the log holds the password: %q", entry.Data)
			}
		}
	}
}

func TestRewriteSavesMasterauthInsteadOfItsCiphertext(t *testing.T) {
	c := newFileCluster(t)
	c.do("0; CONFIG SET masterauth sesame; CONFIG REWRITE")
	text, err := os.ReadFile(c.running[0].cfg.File())
	if err != nil || !strings.Contains(string(text), "masterauth sesame\n") {
		t.Errorf("the file has %q, %v", text, err)
	}
}

// Below the level, a node of the previous version must be able to use the stored value.
func TestMasterauthIsEncryptedWhenTheLevelRises(t *testing.T) {
	c := newFileCluster(t)
	c.do("level 15; 0; 1; CONFIG SET masterauth sesame; REPLICAOF 127.0.0.1 1")
	if settings, _ := c.state.Settings(); settings["masterauth"] != "sesame" {
		t.Errorf("at level 15, the cluster stores %q", settings["masterauth"])
	}

	c.do("level 16")
	c.expectMasterauth("sesame", "sesame", "sesame")
	if c.snapshotHas("sesame") {
		t.Error("at level 16, a snapshot still holds the password")
	}
}

func TestHistoryGetsNoHashOfMasterauth(t *testing.T) {
	c := newFileCluster(t)
	c.do("level 15; 0; CONFIG SET masterauth first; CONFIG SET masterauth second")
	c.do("level 16; CONFIG SET masterauth third; CONFIG SET masterauth fourth")

	// The log of level 15 must give the same history as in the previous version.
	for password, want := range map[string]bool{"first": true, "second": false, "third": false} {
		if got := c.state.IsStaleLine("masterauth", password, 0); got != want {
			t.Errorf("the history has a hash of the %s password: %v, want %v", password, got, want)
		}
	}
}

func TestLateEncryptionUndoesNoChangeOfMasterauth(t *testing.T) {
	c := newFileCluster(t)
	c.do("level 15; 0; CONFIG SET masterauth former")
	c.raiseLevel(sealedPasswordLevel)
	c.announceMembers()

	h := c.running[0]
	h.srv.writes.batch.enc.SetSettings(map[string]string{"masterauth": ""})
	h.srv.writes.registerInternalOp(nil)
	h.srv.sourcePassword.proposeSealed("former")
	c.run()
	c.expectMasterauth("", "")
}

func TestRestoredClusterIgnoresTheStoredMasterauth(t *testing.T) {
	c := newFileCluster(t)
	c.do("0; CONFIG SET masterauth sesame; REPLICAOF 127.0.0.1 1; restore")
	var log bytes.Buffer
	c.start(0, nil)
	h := c.running[0]
	h.srv.log = slog.New(slog.NewTextHandler(&log, nil))
	c.do("1 masterauth=own")
	c.expectMasterauth("", "", "own")
	if count := strings.Count(log.String(), foreignPasswordAdvice); count != 1 {
		t.Errorf("the log has the advice %d times: %s", count, &log)
	}

	h.rep.index = c.state.Applied()
	h.srv.writes.batch.enc.StopFollowing(c.state.Following().Began, "NOAUTH")
	h.srv.writes.registerInternalOp(nil)
	c.run()
	if info := h.dial().do("INFO", "replication"); !strings.Contains(info, "NOAUTH ("+foreignPasswordAdvice) {
		t.Errorf("INFO lacks the advice: %s", info)
	}

	c.do("CONFIG SET masterauth again")
	c.expectMasterauth("again", "again", "again")
}

func FuzzOpenMasterauth(f *testing.F) {
	f.Add("")
	f.Add("AAAA")
	f.Add("no base64")
	h := newHarness(f)
	h.setLevel(engine.Level)
	f.Fuzz(func(t *testing.T, text string) {
		if got := h.srv.openMasterauth(sealedPrefix + text); got != "" {
			t.Errorf("a value that the cluster has not encrypted gives %q", got)
		}
		settings := map[string]string{"masterauth": text}
		err := h.srv.sealMasterauth(settings)
		if got := h.srv.openMasterauth(settings["masterauth"]); err != nil || got != text {
			t.Errorf("got %q, %v", got, err)
		}
	})
}
