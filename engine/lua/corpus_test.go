package lua

import (
	"crypto/sha1"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var record = flag.Bool("record", false, "write testdata/prices.txt; only for scripts that are new in the corpus")

// sample is a script or a library of testdata/corpus.lua.
type sample struct {
	name    string
	program *Program
	run     Run
}

func corpus(t testing.TB) (samples []sample) {
	text, err := os.ReadFile("testdata/corpus.lua")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range strings.Split("\n"+string(text), "\n--- ")[1:] {
		name, source, _ := strings.Cut(part, "\n")
		s := sample{name: name, run: Run{Name: "sha", Keys: [][]byte{[]byte("key")}, Args: [][]byte{[]byte("42")}}}
		if s.program, err = Compile("user_script", source); err != nil {
			t.Fatal(name, err)
		}
		if strings.HasPrefix(name, "library") {
			s.run.Function = "f"
		}
		samples = append(samples, s)
	}
	return samples
}

// meteredHost is a Host with a feature level and a budget. It records the commands and log lines of a script.
type meteredHost struct {
	plainHost
	level     int
	unbounded bool
	seen      *textReply
}

func (h meteredHost) Level() int             { return h.level }
func (h meteredHost) Unbounded() (int, bool) { return h.steps, h.unbounded }
func (h meteredHost) Long()                  { h.seen.Status("long") }
func (h meteredHost) Log(_ int, text string) { h.seen.Status(text) }

func (h meteredHost) Call(args [][]byte, a *Answer) string {
	h.seen.Int(int64(a.vm.Steps()))
	if string(args[0]) == "fail" {
		return "ERR failed"
	}
	return h.plainHost.Call(args, a)
}

// outcome runs a sample, and returns all that a node can observe of the run.
func (s sample) outcome(vm *VM, steps int, unbounded bool) string {
	var out textReply
	vm.Run(s.program, s.run, meteredHost{plainHost{steps}, vm.Level(), unbounded, &out}, &out)
	return fmt.Sprintf("%d steps, %d bytes, %s", vm.Steps(), vm.allocatedBytes(), out.String())
}

// prices returns a sample's line of testdata/prices.txt: its cost in steps and bytes, and a digest of its outcomes
// under many different budgets.
func (s sample) prices(t *testing.T, vm *VM) string {
	const budget = 800_000
	whole := s.outcome(vm, budget, false)
	steps, bytes := vm.Steps(), vm.allocatedBytes()
	for i := 0; i < 3 && steps < 100_000; i++ {
		if again := s.outcome(vm, budget, false); again != whole {
			t.Errorf("%s: first %.300s\nthen %.300s", s.name, whole, again)
		}
	}
	digest := sha1.New()
	fmt.Fprintln(digest, whole)
	for limit := 1; limit < min(steps, 30_000); limit += 1 + limit/10 {
		fmt.Fprintln(digest, s.outcome(vm, limit, false))
	}
	for limit := steps - 3; limit <= steps && steps < 30_000; limit++ {
		fmt.Fprintln(digest, s.outcome(vm, limit, false), s.outcome(vm, limit, false))
	}
	if !strings.HasPrefix(s.name, "limit") {
		fmt.Fprintln(digest, s.outcome(vm, 20, true), s.outcome(vm, 1+steps/2, true), s.outcome(vm, 1+steps/2, true))
	}
	return fmt.Sprintf("%s, level %d: %d steps, %d bytes, %x", s.name, vm.Level(), steps, bytes, digest.Sum(nil)[:8])
}

// The counted steps and bytes decide where a script is aborted, so they must be the same in every version, and must not
// depend on what the VM ran before.
func TestStepAndMemoryCostsMatchRecordedValues(t *testing.T) {
	var got []string
	for _, level := range []int{1, 4, 5} {
		vm := NewAt(level)
		for _, s := range corpus(t) {
			if level == 5 || !strings.HasPrefix(s.name, "limit") {
				got = append(got, s.prices(t, vm))
			}
		}
	}
	if *record {
		if err := os.WriteFile("testdata/prices.txt", []byte(strings.Join(got, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile("testdata/prices.txt")
	want := strings.Split(strings.TrimSpace(string(text)), "\n")
	if err != nil || len(want) != len(got) {
		t.Fatalf("%d recorded prices for %d runs: %v", len(want), len(got), err)
	}
	for i := range got {
		if got[i] != want[i] {
			t.Errorf("\n got %s\nwant %s", got[i], want[i])
		}
	}
}

func BenchmarkCorpus(b *testing.B) {
	for _, s := range corpus(b) {
		if strings.HasPrefix(s.name, "edge") || strings.HasPrefix(s.name, "limit") {
			continue
		}
		b.Run(s.name, func(b *testing.B) {
			vm := New()
			b.ReportAllocs()
			for b.Loop() {
				vm.Run(s.program, s.run, plainHost{}, &textReply{})
			}
		})
	}
}
