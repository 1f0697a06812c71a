package lua

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func compiled(t *testing.T, src string) *Program {
	t.Helper()
	p, err := Compile("user_script", src)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// weighingHost is a Host that imposes no budget, and measures the live heap whenever the script calls a command.
type weighingHost struct {
	plainHost
	heap *int
}

func (weighingHost) Unbounded() (int, bool) { return 0, true }

func (h weighingHost) Call(_ [][]byte, a *Answer) string {
	*h.heap = liveHeap()
	a.Null()
	return ""
}

// Each script creates 60 MB of garbage that its earliest objects, or its stack, once referred to. The VM's scratch
// memory must not keep that garbage alive.
func TestGarbageIsFreedDuringARun(t *testing.T) {
	const text = "('x'):rep(100000)"
	vm := New()
	for _, src := range []string{
		"local node = {} for i = 1, 600 do node.next = {" + text + "} node = node.next end redis.call('ping')",
		"local function walk(node) for i = 1, 600 do node[1] = {nil, " + text + "} node = node[1] end " +
			"redis.call('ping') end walk({0})",
		"local t = {} for i = 1, 600 do t[i] = " + text + ":sub(2) t[i] = i .. '' end redis.call('ping')",
		"local t = {} for i = 1, 600 do t[i] = {} end for i = 1, 600 do t[i].s = " + text +
			" t[i] = nil end redis.call('ping')",
		"local function f(n) if n > 0 then local s = " + text + " f(n - 1) end end f(600) " +
			"for i = 1, 30000 do end redis.call('ping')",
	} {
		eval(vm, "local function f(n) return n > 0 and {f(n - 1), n .. ''} end f(1000)") // enlarges the scratch memory
		before, during := liveHeap(), 0
		vm.Run(compiled(t, src), Run{}, weighingHost{heap: &during}, &textReply{})
		if after := liveHeap(); during == 0 || during > before+12<<20 || after > before+1<<20 {
			t.Errorf("%s\nthe heap has %d bytes before, %d during and %d after the run", src, before, during, after)
		}
	}
	runtime.KeepAlive(vm)
}

// keeper keeps the arguments and replies of scripts without copying them.
type keeper struct {
	plainHost
	textReply
	args  [][]byte
	texts []string
}

func (k *keeper) BulkString(s string) { k.texts = append(k.texts, s) }
func (k *keeper) Err(s string)        { k.texts = append(k.texts, s) }

func (k *keeper) Call(args [][]byte, a *Answer) string {
	k.args = append(k.args, args...)
	a.Bulk(args[0])
	return ""
}

func TestResultsOutliveTheirRun(t *testing.T) {
	p := compiled(t, `local s = ARGV[1]
		return {redis.call(s .. 'a', s / 4), s:upper(), cjson.encode{s}, {err = s .. 'e'}}`)
	vm, k := New(), &keeper{}
	var args, texts []string
	for i := 1; i < 4000; i += 4 {
		s := fmt.Sprint(i)
		vm.Run(p, Run{Args: [][]byte{[]byte(s)}}, k, k)
		args, texts = append(args, s+"a", fmt.Sprint(float64(i)/4)), append(texts, s+"a", s, `["`+s+`"]`, s+"e")
	}
	if fmt.Sprintf("%s", k.args) != fmt.Sprint(args) || fmt.Sprint(k.texts) != fmt.Sprint(texts) {
		t.Errorf("later runs have changed %.100s or %.100s", fmt.Sprintf("%s", k.args), fmt.Sprint(k.texts))
	}
}

// silence is a Reply that discards a number without allocating.
type silence struct{ Reply }

func (silence) Int(int64) {}

func TestWarmRunsDoNotAllocate(t *testing.T) {
	var library strings.Builder
	library.WriteString("local n, seen = 0, {}\n")
	for i := range 300 {
		fmt.Fprintf(&library, "redis.register_function('f%d', function() n = n + 1 seen[1] = 1 return n end)\n", i)
	}
	script := `local function add(a, b) return {a[1] + b} end
		local sum = {0} for _, v in ipairs{1e4, 2e4} do for i = 1, 100 do sum = add(sum, math.floor(v / i)) end end
		return sum[1]`
	for function, src := range map[string]string{"": script, "f299": library.String()} {
		vm, p := New(), compiled(t, src)
		run := func() { vm.Run(p, Run{Function: function}, plainHost{}, silence{}) }
		for range 5 {
			run()
		}
		if n := testing.AllocsPerRun(10, run); n > 1 {
			t.Errorf("%.40s: %v allocations", src, n)
		}
	}
}

func TestMemoryOfCachedLibrariesIsBounded(t *testing.T) {
	vm, before := New(), liveHeap()
	for _, size := range []int{3 << 20, 5 << 20, 20 << 20, 7 << 20, 7 << 20, 7 << 20, 7 << 20} {
		const library = "local s = ('x'):rep(%d) redis.register_function('f', function() return #s end)"
		p := compiled(t, fmt.Sprintf(library, size))
		for range 2 {
			var out textReply
			vm.Run(p, Run{Function: "f"}, plainHost{}, &out)
			if out.String() != fmt.Sprint(size, " ") {
				t.Fatalf("got %s, want %d", out.String(), size)
			}
		}
		if kept := liveHeap() - before; kept > imagesBytesMax+1<<20 {
			t.Errorf("the VM keeps %d bytes", kept)
		}
	}
	vm.ForgetPrograms()
	if liveHeap()-before > 1<<20 {
		t.Error("ForgetPrograms leaves an image")
	}
	runtime.KeepAlive(vm)
}
