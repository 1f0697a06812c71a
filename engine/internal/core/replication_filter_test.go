package core

import "testing"

// Another shard may ask to resume the replication stream at any offset. Only offsets between operations are accepted,
// and no offset may cause a panic.
func TestFeedResumesOnlyAtBoundaries(t *testing.T) {
	const set = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n"
	var log FeedLog
	boundaries := map[int64]bool{0: true}
	for _, operation := range []string{
		"*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n",
		set + "$25\r\n*99999999999999999999999\r\r\n",
		set + "$8\r\n*1\r\n$9\r\n\r\n",
		"*1\r\n$5\r\nMULTI\r\n*1\r\n$4\r\nEXEC\r\n",
		set + "$4\r\n*2\r\n\r\n",
	} {
		log.append([]byte(operation))
		boundaries[log.Last()] = true
	}
	for _, db := range []int{0, 1, PartsFrom} {
		for offset := int64(-1); offset <= log.Last()+1; offset++ {
			f := FeedOf{DB: db}
			if got := f.CanResume(&log, offset); got != boundaries[offset] {
				t.Errorf("database %d: CanResume(%d) = %v", db, offset, got)
			}
			if from, to, _ := f.Next(&log, offset, 1<<20); f.Lost == boundaries[offset] || f.Lost && from != to {
				t.Errorf("database %d: Next(%d) = %d, %d, lost %v", db, offset, from, to, f.Lost)
			}
		}
	}
}
