// Package applications defines workloads that imitate the requests of common libraries and application patterns. The
// libraries themselves do not run. Each file has one kind of data with its workloads.
package applications

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
)

// Clients is the number of operations that are in progress at any time.
const Clients = 50

// DataSet is the initial content of a server, with the workloads that use the content.
type DataSet struct {
	Name      string
	MaxMemory int    // in bytes
	Policy    string // the value of maxmemory-policy
	Workloads []Workload

	parts []part
}

// part is one kind of data in a DataSet. The keys of different parts have different names.
type part struct {
	items     int
	fill      func(c *drive.Client, item int) // queues the requests that create one item
	scripts   []string
	workloads []Workload
}

// Workload is one row of the benchmark.
type Workload struct {
	Name      string
	About     string              // the requests of one operation, for the benchmark page
	Prepare   func(*drive.Client) // runs once for each client before the first operation; may be nil
	Operation func(*drive.Client)
}

// DataSets returns all data sets. The workloads keep state, such as the next job number, so each server needs the
// result of a separate call.
func DataSets(scale int) []DataSet {
	scale = max(scale, scaleMin)
	return []DataSet{Mixed(scale), fullCache(scale / 8), fullHashCache(scale / 3)}
}

// scaleMin gives every part at least one item of each kind.
const scaleMin = 2000

// Mixed returns the data of several applications that share a server. Each workload therefore runs beside the data of
// the others, whose hashes and TTLs make work for the garbage collector and for snapshots. The data takes about 300
// bytes for each unit of scale, and stays well below maxmemory.
func Mixed(scale int) DataSet {
	scale = max(scale, scaleMin)
	return newDataSet("mixed data", max(1000*scale, 256e6), "noeviction",
		jobs(scale/8), sessions(scale/8), cache(scale/6), limits(scale/8), community(scale/20))
}

func newDataSet(name string, maxMemory int, policy string, parts ...part) DataSet {
	d := DataSet{Name: name, MaxMemory: maxMemory, Policy: policy, parts: parts}
	for _, p := range parts {
		d.Workloads = append(d.Workloads, p.workloads...)
	}
	return d
}

// Directives returns the server arguments for the data set, which Foxtail, Redis and Valkey all accept.
func (d DataSet) Directives() []string {
	return []string{"--maxmemory", strconv.Itoa(d.MaxMemory), "--maxmemory-policy", d.Policy}
}

// Load writes the data set to an empty server.
func (d DataSet) Load(ctx context.Context, addr string) error {
	pool, err := drive.Open(ctx, addr, nil, 8)
	if err != nil {
		return err
	}
	for _, p := range d.parts {
		err = pool.Fill(ctx, len(p.scripts), func(c *drive.Client, i int) { c.Send("SCRIPT LOAD ?", p.scripts[i]) })
		if err == nil {
			err = pool.Fill(ctx, p.items, p.fill)
		}
		if err != nil {
			break
		}
	}
	return errors.Join(err, pool.Close())
}

// evalSHA returns the template of a request that calls the script with the given key count, keys and arguments.
func evalSHA(script, rest string) string {
	return fmt.Sprintf("EVALSHA %x %s", sha1.Sum([]byte(script)), rest)
}

var letters = func() string {
	all, rnd := make([]byte, 64<<10), rand.New(rand.NewPCG(1, 2))
	for i := range all {
		all[i] = byte('a' + rnd.IntN(26))
	}
	return string(all)
}()

// text returns random letters, between half and one and a half times meanSize of them. Sizes vary because a server
// can overwrite a value of equal size in place, which real values rarely allow.
func text(c *drive.Client, meanSize int) string {
	size := meanSize/2 + c.Rand.IntN(meanSize+1)
	return letters[c.Rand.IntN(len(letters)-size):][:size]
}

// zipf returns a number below n. The probability of k is about proportional to 1/(k+1).
func zipf(c *drive.Client, n int) int {
	return min(n, int(math.Pow(float64(n+1), c.Rand.Float64()))) - 1
}
