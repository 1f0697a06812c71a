package replies

// Streamer is a Reply that can send its beginning before its end exists. Only reads on a frozen view get a Streamer.
// Most handlers need not know, because they reply element by element. A handler that would first build its whole reply
// in memory should produce the reply twice instead, from StreamedMin bytes on: once for the length, and once to send.
type Streamer interface {
	// BulkInPieces replies with a string of a known size, which write passes to emit in pieces.
	BulkInPieces(size int, write func(emit func(piece []byte)))
}

// StreamedMin is the size from which a copy of a reply costs more than producing the reply twice.
const StreamedMin = 4 << 20

// StreamBulk replies with the string that write produces in each call. worked is told the size of each piece.
func StreamBulk(s Streamer, worked func(bytes int), write func(emit func(piece []byte))) {
	size := 0
	write(func(piece []byte) {
		size += len(piece)
		worked(len(piece))
	})
	s.BulkInPieces(size, func(emit func([]byte)) {
		write(func(piece []byte) {
			emit(piece)
			worked(len(piece))
		})
	})
}
