package process

import (
	"errors"
	"time"
)

// WaitMoves waits until the node at addr reports no move between shards. Many moves may take long in total, so it
// fails only if the list of moves stays unchanged for WaitMax.
func WaitMoves(addr string) error { return WaitMovesWithin(WaitMax, addr) }

// WaitMovesWithin is WaitMoves with stallMax in place of WaitMax.
func WaitMovesWithin(stallMax time.Duration, addr string) error {
	// Each round waits for the list to differ from last. The initial text differs from every real list.
	for last := "none is known"; last != ""; {
		err := Within(stallMax, "the moves to continue", func() error {
			v, err := Ask(addr, "FOXTAIL", "SHARDS")
			if err == nil && v.IsError() {
				err = errors.New(v.Str)
			}

			moves := ""
			for _, shard := range v.Elems {
				for _, move := range shard.Field("moves").Elems {
					moves += move.Str + "; "
				}
			}

			if err == nil && moves == last {
				err = errors.New(moves)
			}
			if err == nil {
				last = moves
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
