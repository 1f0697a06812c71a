package transfer

import (
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

const (
	// samplePoints is the number of keys that a sample of all data has at most, apart from the first of each database.
	samplePoints = 500
	// sampledKeyBytesMax is the size above which a key is not read for a sample, because its DUMP stalls Redis. Such a
	// key counts with its size at the source.
	sampledKeyBytesMax = 1 << 20
)

// EstimateFootprint returns about how many bytes of maxmemory the keys of a database take in Foxtail. It adds up the
// sizes of all keys at the source, because any sample could miss a few large keys. A sample then shows how the sizes
// in Foxtail compare. roughBytes is the approximate size of all the source's data. REQUIRES: TellsSizes.
func (p *Primary) EstimateFootprint(db, roughBytes int) (int, error) {
	s := sample{step: max(roughBytes/samplePoints, 1), keys: map[string]sampledKey{}}
	err := p.Scan(db, func(keys [][]byte) error {
		_, sizes, err := p.askRoomAndSizes(db, keys)
		if err != nil {
			return err
		}
		for i, key := range keys {
			s.offer(key, sizes[i])
		}
		return nil
	})
	if err != nil {
		return 0, err
	}

	ratio, err := p.measureRatio(db, s.keys)
	return s.largeBytes + int(float64(s.smallBytes)*ratio), err
}

// sample picks keys in proportion to their sizes: it lays the keys end to end, and takes the key at every step.
type sample struct {
	step      int // in bytes
	nextPoint int // the offset of the next byte whose key is taken

	smallBytes, largeBytes int // the total size of the keys up to sampledKeyBytesMax, and of the others
	keys                   map[string]sampledKey
}

// sampledKey has the size of a key at the source, and the number of the sample's points that lie within the key.
type sampledKey struct{ bytes, points int }

func (s *sample) offer(key []byte, bytes int) {
	if bytes > sampledKeyBytesMax {
		s.largeBytes += bytes
		return
	}
	s.smallBytes += bytes
	if s.smallBytes > s.nextPoint {
		points := (s.smallBytes-s.nextPoint-1)/s.step + 1
		s.nextPoint += points * s.step
		s.keys[string(key)] = sampledKey{bytes: bytes, points: points}
	}
}

// measureRatio loads the sampled keys, and returns how many bytes Foxtail needs for each byte at the source.
func (p *Primary) measureRatio(db int, sampled map[string]sampledKey) (float64, error) {
	var keys [][]byte
	for key := range sampled {
		keys = append(keys, []byte(key))
	}

	scale := newScale()
	var sum, points float64
	err := p.Dump(db, keys, AnyOrder, func(batch []Entry) error {
		for i := range batch {
			bytes, err := scale.weigh(&batch[i])
			if err != nil {
				return err
			}
			if bytes > 0 {
				key := sampled[string(batch[i].Key)]
				sum += float64(key.points) * float64(bytes) / float64(key.bytes)
				points += float64(key.points)
			}
		}
		return nil
	})
	if points == 0 {
		return 1, err
	}
	return sum / points, err
}

// scale measures keys in a private engine, which counts their memory as every node does.
type scale struct{ state *engine.Engine }

func newScale() scale {
	state := engine.New(engine.DefaultOptions())
	state.BeginLoading()
	return scale{state}
}

// weigh returns the bytes of a key, or 0 if the key is absent or cannot be loaded.
func (s scale) weigh(e *Entry) (int, error) {
	if e.Presence != Present {
		return 0, nil
	}
	untilMs := strconv.AppendInt(nil, e.UntilMs, 10)
	if err := s.run([]byte("RESTORE"), e.Key, untilMs, e.Value, []byte("ABSTTL")); err != nil {
		return 0, err
	}
	withKey := s.state.MemoryUsed()
	err := s.run([]byte("DEL"), e.Key)
	return withKey - s.state.MemoryUsed(), err
}

func (s scale) run(args ...[]byte) error {
	var batch engine.BatchWriter
	batch.Command(0, args)
	const seed, unixMs = 1, 1 // No key has expired at that time.
	return s.state.LoadCommands(batch.Bytes(), seed, unixMs, engine.NoClients)
}
