package backup

import "github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"

// An encrypted archive compresses the entries of each pass into one zstd frame, and a merge concatenates these frames.
// A frame cannot refer to an earlier one, however, so frames are wasteful if they are small, or if clients keep writing
// similar values. The size of a frame does not reveal the second case. Some merges therefore compress their entries
// again, and the result tells the following merges how much they would save.

const (
	reuseTolerance = 1.1 // reused frames may be this many times the size that is expected of a new compression
	reusesMax      = 15  // the number of merges that may rely on one measurement
)

// frameMerger merges the frames of the files of one merge level. The zero value has made no measurement yet.
type frameMerger struct {
	ratio      float64 // the compressed size of the last merge that compressed again, to its plain size
	reusesLeft int
}

// merge returns frames with the same contents as the given ones, which hold plainBytes.
func (m *frameMerger) merge(frames []byte, plainBytes int) ([]byte, error) {
	// Frames that are much smaller than expected show that the data has changed since the measurement.
	excess := float64(len(frames)) / (m.ratio * float64(plainBytes))
	if m.reusesLeft > 0 && excess <= reuseTolerance && excess >= 1/reuseTolerance {
		m.reusesLeft--
		return frames, nil
	}

	plain, err := seal.AppendPlain(make([]byte, 0, plainBytes), frames)
	if err != nil {
		return nil, err
	}
	frame := seal.AppendFrame(nil, plain)
	m.ratio = float64(len(frame)) / float64(plainBytes)
	m.reusesLeft = reusesMax
	return frame, nil
}
