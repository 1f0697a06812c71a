package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// byNearness ranks the n vectors that start at index first by their similarity to the first query. It returns their
// offsets from that index, nearest first.
func byNearness(d *data, first, n int) []int {
	order, cosines := make([]int, n), make([]float32, n)
	for i := range order {
		order[i], cosines[i] = i, dot(d.vector(d.count), d.vector(first+i))
	}
	slices.SortFunc(order, func(a, b int) int { return cmp.Compare(cosines[b], cosines[a]) })
	return order
}

// measureFilters prints Foxtail's lowest recall for filtered searches at the default EF, relative to an exact search
// (TRUTH). The filters match from a half to a thousandth of the vectors, chosen arbitrarily, nearest to the queries,
// or farthest from them.
func measureFilters(ctx context.Context, s *server.Server, d *data) error {
	order, asked := byNearness(d, 0, d.count), byNearness(d, d.count, queries)[:50]
	err := load.Each(ctx, s.Addr, d.count, func(buf []byte, rank int) []byte {
		// Each attribute ranges from 0 to 999, so the filter "< n" matches n thousandths of the vectors.
		near := rank * 1000 / d.count
		attributes := fmt.Sprintf(`{"any":%d,"near":%d,"far":%d}`, order[rank]%1000, near, 999-near)
		return client.AppendCommand(buf, "VSETATTR", key, strconv.Itoa(order[rank]), attributes)
	})
	if err != nil {
		return err
	}

	// least starts above any possible recall.
	least, worst, longest := 2.0, "", time.Duration(0)
	for _, which := range []string{"any", "near", "far"} {
		for _, thousandths := range []int{500, 100, 10, 1} {
			filter := fmt.Sprintf(".%s < %d", which, thousandths)
			truth, errTruth := similar(ctx, s, d, asked, "FILTER", filter, "TRUTH")
			began, errBegan := s.CPU()
			found, errFound := similar(ctx, s, d, asked, "FILTER", filter)
			ended, errEnded := s.CPU()
			if err := errors.Join(errTruth, errBegan, errFound, errEnded); err != nil {
				return err
			}

			if recall := recallOf(found, truth); recall < least {
				least, worst = recall, filter
			}
			longest = max(longest, (ended-began)/time.Duration(len(asked)))
		}
	}

	fmt.Printf("| %s | Foxtail, 12 filters | least recall %.3f (`%s`) | slowest %.2f ms | | |\n",
		d.name, least, worst, longest.Seconds()*1000)
	return nil
}
