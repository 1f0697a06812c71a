package engine_test

import (
	"bytes"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// TestState logs one hash over the states after all commands of the session scripts, and over many numeric results.
// TestSameStateOnAllProcessors compares that hash between processors.
func TestState(t *testing.T) {
	h := fnv.New64a()
	for _, f := range sessiontest.Files(t, "testdata") {
		b := transcript.NewBare(1, sessiontest.Reopen)
		rep, err := f.Run(b, transcript.Options{Bare: true, Between: func() error {
			h.Write(sessiontest.Snapshot(t, b.Engines()[0]))
			return nil
		}})
		sessiontest.Report(t, rep, err)
	}
	b := transcript.NewBare(1, sessiontest.Reopen)
	for i := range 300 {
		for _, line := range []string{
			"GEOADD geo %d.37 %[1]d.21 m%[1]d", "GEODIST geo m0 m%d",
			"GEOSEARCHSTORE near geo FROMMEMBER m%d BYRADIUS 3000 km STOREDIST",
			"EVAL return{redis.call('hset','h',%d,string.format('%%.17g|%%.17g|%%.17g'," +
				"math.exp(%[1]d/9),%[1]d^0.37,math.sin(%[1]d)))} 0",
			"PFADD hll %d", "PFCOUNT hll %d", "INCRBYFLOAT float 0.%d",
		} {
			line = fmt.Sprintf(line, i%80)
			v, _, err := b.Do("", bytes.Fields([]byte(line)))
			if err != nil || v.Kind == transcript.Error {
				t.Fatalf("%s: %v, %v", line, v, err)
			}
			fmt.Fprint(h, v)
		}
	}
	h.Write(sessiontest.Snapshot(t, b.Engines()[0]))
	t.Logf("state %016x", h.Sum64())
}

// Nodes of one cluster may run on different processors. The test compares this machine with amd64 without fused
// multiply-add, and with arm64, where the compiler fuses operations automatically.
func TestSameStateOnAllProcessors(t *testing.T) {
	tier.Slow(t)
	run := func(t *testing.T, args ...string) string {
		t.Helper()
		out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", args, err, out)
		}
		return string(out)
	}
	state := regexp.MustCompile(`state [0-9a-f]{16}\n`)
	want := state.FindString(run(t, os.Args[0], "-test.run=^TestState$", "-test.v"))
	for _, p := range []struct{ name, variable, value, emulator string }{
		{"without FMA", "GODEBUG", "cpu.fma=off", "env"},
		{"arm64", "GOARCH", "arm64", "qemu-aarch64"},
	} {
		t.Run(p.name, func(t *testing.T) {
			if _, err := exec.LookPath(p.emulator); err != nil {
				t.Skip(p.emulator + " is not installed (Debian: qemu-user)")
			}
			dir := t.TempDir()
			t.Setenv(p.variable, p.value)
			run(t, "go", "test", "-c", "-o", dir, ".", "./internal/exactmath")
			run(t, p.emulator, dir+"/exactmath.test", "-test.run=^TestRecordedBits$")
			if got := state.FindString(run(t, p.emulator, dir+"/engine.test", "-test.run=^TestState$",
				"-test.v")); got != want || got == "" {
				t.Errorf("got %q, want %q", got, want)
			}
		})
	}
}
