package transfer

import (
	"bytes"
	"testing"
)

// Short inputs are padded with zeros, so the inputs here differ only in their lengths, on both sides of a block's size.
func TestHashTellsPaddedInputsApart(t *testing.T) {
	lengthOf := map[string]int{}
	for length := range 40 {
		input := make([]byte, length)
		hash := string(secretHasher().sum(input))
		if other, isTaken := lengthOf[hash]; isTaken {
			t.Errorf("%d and %d zero bytes have the same hash", other, length)
		}
		lengthOf[hash] = length

		// The spare capacity must not affect the hash.
		roomy := append(bytes.Clone(input), bytes.Repeat([]byte{0xff}, 32)...)[:length]
		if string(secretHasher().sum(roomy)) != hash || !bytes.Equal(roomy, input) {
			t.Errorf("the hash of %d bytes depends on the spare capacity, or has changed the input", length)
		}
	}
}
