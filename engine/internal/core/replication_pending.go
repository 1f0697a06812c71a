package core

// pendingCommands holds the encoded commands of the present operation until the feed takes them. The bytes are kept in
// pieces, because the entry cannot be suspended while one slice of many megabytes grows.
type pendingCommands struct {
	full      [][]byte // the earlier pieces, each of whole commands
	fullBytes int
	last      []byte
}

// pendingPieceBytes is the length from which a piece takes no further command.
const pendingPieceBytes = 256 << 10

func (p *pendingCommands) len() int { return p.fullBytes + len(p.last) }

// open returns the piece to which the next command is appended. The caller stores the result in last.
func (p *pendingCommands) open() []byte {
	if len(p.last) >= pendingPieceBytes {
		p.full, p.fullBytes = append(p.full, p.last), p.len()
		p.last = make([]byte, 0, pendingPieceBytes+pendingPieceBytes/16)
	}
	return p.last
}

// truncate keeps the first n bytes.
func (p *pendingCommands) truncate(n int) {
	for p.fullBytes > n {
		i := len(p.full) - 1
		p.last, p.full[i], p.full = p.full[i], nil, p.full[:i]
		p.fullBytes -= len(p.last)
	}
	p.last = p.last[:n-p.fullBytes]
}

// moveTo appends all commands to the log, and keeps only a small buffer for the next operation.
func (p *pendingCommands) moveTo(log *FeedLog) {
	for _, piece := range p.full {
		log.append(piece)
	}
	log.append(p.last)
	if p.full, p.fullBytes, p.last = nil, 0, p.last[:0]; cap(p.last) > scratchBytesMax {
		p.last = nil
	}
}
