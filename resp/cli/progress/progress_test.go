package progress

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestStepIsRedrawnAndErased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var screen strings.Builder
		ctx := On(t.Context(), &screen)

		end := Step(ctx, "copying", 200)
		synctest.Wait()
		Add(ctx, 50)
		out := Writer(ctx, &screen)
		fmt.Fprint(out, "res")
		time.Sleep(1100 * time.Millisecond)
		fmt.Fprintln(out, "ult")
		Add(ctx, 500)
		end()

		got := slices.Compact(strings.Split(screen.String(), erase))
		want := []string{"", "copying: 0 %, 0s", "copying: 25 %, 0s", "copying: 25 %, 1s", "result\n",
			"copying: 100 %, 1s", ""}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
