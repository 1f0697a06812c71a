package replicaof

import (
	"math"
	"testing"
)

func TestSpoolLeavesRoomForLogAndSnapshots(t *testing.T) {
	const gb = 1 << 30
	durable := diskNeeds{isDurable: true, logBytesMin: gb}
	for _, tc := range []struct {
		name             string
		needs            diskNeeds
		free, data, want int64
	}{
		{"large disk", durable, 111 * gb, 10 * gb, 20 * gb},
		{"no spare room", durable, 31 * gb, 10 * gb, spoolMin},
		{"full disk", durable, 0, 10 * gb, spoolMin},
		{"absurd size of the data", durable, 100 * gb, math.MaxInt64, spoolMin},
		{"quota", diskNeeds{isDurable: true, quotaBytes: 38 * gb}, 500 * gb, 10 * gb, 2 * gb},
		{"in memory", diskNeeds{logBytesMin: gb}, 8 * gb, 10 * gb, 2 * gb},
	} {
		if got := tc.needs.spoolBytes(tc.free, tc.data); got != tc.want {
			t.Errorf("%s: got %d, want %d", tc.name, got, tc.want)
		}
	}
}
