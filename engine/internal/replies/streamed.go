package replies

// Streamer is implemented by a Reply that can send output while the handler is still producing it. Only reads on a
// frozen view of the data get a Streamer. Handlers that reply element by element can ignore this interface. A handler
// that would build a string of StreamedMin bytes or more should instead generate the string twice: once to measure its
// length, and once to send it.
type Streamer interface {
	// BulkInPieces replies with a string of a known size, which write passes to emit in pieces.
	BulkInPieces(size int, write func(emit func(piece []byte)))
}

// StreamedMin is the reply size in bytes from which buffering a reply costs more than generating it twice in order to
// stream it.
const StreamedMin = 4 << 20

// StreamBulk sends a bulk string without buffering it. It calls write twice, to measure and then to send the string,
// so write must emit the same bytes both times. The callback worked receives the size of each piece.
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
