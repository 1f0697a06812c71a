package config

import (
	"strings"
	"testing"
)

// Redis 8.10, Redis 8.12 and Valkey 9.2 set or suggest these directives in the files that they ship.
func TestTuningOfNewerServersIsAccepted(t *testing.T) {
	lines := []string{
		`backupdirname "backupdir"`, "backup-sealed-ttl 0", "off-cpu-tracking yes", "hash-min-template-entries 0",
		"hash-max-template-entries 0", "hash-rdb-load-min-template-entries 0", "hash-rdb-load-max-template-entries 0",
		"hash-rdb-load-template-disassembly-threshold 0", "repl-compression 0", "repl-compression no",
		"repl-compression-max-latency 100", "repl-throttling-enabled no", "cluster-bus-port-protected-mode no",
		"io-threads-client-types normal replica", "stream-stats yes", "bitmap-default-roaring yes",
		"forkless-infrastructure-enabled yes", "forkless-policy require-fork", "cluster-replica-priority 3",
		"maxmemory-scripts 5%", "hotkeys-top-k 10", "hotkeys-sampling-percentage 100", "hotkeys-window-seconds 1",
		"priority-preemptive-poll-interval-us 2000", `priority-subnets ""`, "maxclients-reserved 128",
		"rdbcompression lzf", "rdbcompression lz4", "rdbcompression zstd", "repl-compression lz4",
		"cluster-replica-no-failover if-empty", "commandlog-request-larger-than 2mb", "commandlog-reply-larger-than -1",
	}
	c, err := Load([]string{write(t, "redis.conf", strings.Join(lines, "\n"))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if c.Lookup("bitmap-default-roaring") != "no" || c.Lookup("stream-stats") != "no" {
		t.Error("CONFIG GET would show a behaviour that the node lacks")
	}
}

// A node that ignored these directives would start without the user's data, or admit other peers than the user wants.
func TestNewerDirectivesForDataOrAccessAreRefusedWithAdvice(t *testing.T) {
	for line, advice := range map[string]string{
		"preload-file rdb:/old.rdb":           "foxtail import",
		"tls-expected-peer-name a.example b":  "dedicated to this cluster",
		"cluster-bus-port-protected-mode yes": "tls-cluster yes",
		"tls-groups prime256v1":               "not configurable",
		"tls-alt-cert-file rsa.crt":           "tls-cert-file",
		"tls-alt-key-file-pass sesame":        "tls-cert-file",
		"role reader ~app:* +@read":           "ACL roles are not supported",
	} {
		_, err := Load([]string{write(t, "redis.conf", line)}, nil)
		if err == nil || !strings.Contains(err.Error(), advice) || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%s: got %v, want a refusal with %q", line, err, advice)
		}
	}
}
