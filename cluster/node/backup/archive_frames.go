package backup

import "github.com/laurocaetano/foxtail/cluster/node/backup/internal/seal"

// An encrypted archive compresses the entries of each pass into one zstd frame, and a merge concatenates these frames.
// A frame cannot refer to an earlier one, however, so frames are wasteful if they are small, or if clients keep writing
// similar values. The size of a frame does not reveal the second case. Some merges therefore compress their entries
// again, and the result tells the following merges how much they would save.

const (
	// reuseExcessMax is the largest size of separate frames, to that of one frame, at which the frames are reused.
	reuseExcessMax = 1.1
	reusesMax      = 15 // the number of merges that may rely on one measurement
)

// frameMerger merges the frames of the files of one merge level. The zero value has made no measurement yet.
type frameMerger struct {
	reusesLeft int

	// The files of the last measurement had this mean plain size, and this ratio of compressed to plain size.
	fileBytes int
	ratio     float64
}

// merge returns frames with the same contents as the given ones, which hold plainBytes from the given number of files.
func (m *frameMerger) merge(frames []byte, files, plainBytes int) ([]byte, error) {
	fileBytes := plainBytes / files
	ratio := float64(len(frames)) / float64(plainBytes)
	// A measurement says nothing about much smaller files, or about much more repetitive values.
	isLikeMeasured := fileBytes >= m.fileBytes/2 && ratio >= m.ratio*2/3
	if m.reusesLeft > 0 && isLikeMeasured {
		m.reusesLeft--
		return frames, nil
	}

	plain, err := seal.AppendPlain(make([]byte, 0, plainBytes), frames)
	if err != nil {
		return nil, err
	}
	frame := seal.AppendFrame(make([]byte, 0, len(frames)), plain)
	*m = frameMerger{fileBytes: fileBytes, ratio: ratio}
	if float64(len(frames)) <= reuseExcessMax*float64(len(frame)) {
		m.reusesLeft = reusesMax
	}
	return frame, nil
}
