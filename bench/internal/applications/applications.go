// Package applications defines workloads that imitate the requests of common libraries and application patterns. The
// libraries themselves do not run. Each file has one data set with its workloads.
package applications

import (
	"context"
	"crypto/sha1"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
)

// Clients is the number of operations that are in progress at any time.
const Clients = 50

// DataSet is the initial content of a server, with the workloads that use the content.
type DataSet struct {
	Directives []string // server arguments that Foxtail and Redis both accept
	Workloads  []Workload

	items   int
	fill    func(c *drive.Client, item int) // queues the requests that create one item
	scripts []string
}

// Workload is one row of the benchmark.
type Workload struct {
	Name      string
	About     string              // the requests of one operation, for the benchmark page
	Prepare   func(*drive.Client) // runs once for each client before the first operation; may be nil
	Operation func(*drive.Client)
}

// DataSets returns all data sets. At a scale of a million, each data set takes about 100 MB or more. The workloads
// keep state, such as the next job number, so each server needs the result of a separate call.
func DataSets(scale int) []DataSet {
	scale = max(scale, 1000)
	return []DataSet{
		jobs(scale / 4), sessions(scale / 5), cache(scale / 3), fullCache(scale / 5), limits(scale / 3),
		community(scale / 10),
	}
}

// Load writes the data set to an empty server.
func (d DataSet) Load(ctx context.Context, addr string) error {
	pool, err := drive.Open(ctx, addr, nil, 8)
	if err != nil {
		return err
	}
	err = pool.Fill(ctx, len(d.scripts), func(c *drive.Client, i int) { c.Send("SCRIPT LOAD ?", d.scripts[i]) })
	if err == nil {
		err = pool.Fill(ctx, d.items, d.fill)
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
