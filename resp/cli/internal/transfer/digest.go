package transfer

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"math/bits"
	"sync"
)

// unorderedDigest is a 128-bit hash of entries that does not depend on their order. Digests are comparable only within
// one process.
//
// A digest is the sum of the entries' keyed hashes. Nobody knows the keys, so nobody can choose different entries with
// the same sum. Unlike XOR, the sum does not let two equal entries cancel each other.
type unorderedDigest struct {
	entries   uint64
	low, high uint64
}

// add adds an entry to the digest. It may overwrite the spare capacity of entry.
func (d *unorderedDigest) add(entry []byte) {
	hash := secretHasher().sum(entry)
	var carry uint64
	d.low, carry = bits.Add64(d.low, binary.LittleEndian.Uint64(hash), 0)
	d.high += binary.LittleEndian.Uint64(hash[8:]) + carry
	d.entries++
}

// bytes returns the digest, which is empty if it has no entries.
func (d *unorderedDigest) bytes() (encoded []byte) {
	if d.entries == 0 {
		return nil
	}
	for _, word := range []uint64{d.entries, d.low, d.high} {
		encoded = binary.LittleEndian.AppendUint64(encoded, word)
	}
	return encoded
}

// keyedHasher is a pseudorandom function. GMAC reduces a long input to one block, and AES encrypts that block under a
// second key, because GMAC alone is linear. GMAC's nonce can be constant, because its result is never revealed.
type keyedHasher struct {
	gmac  cipher.AEAD
	nonce []byte
	block cipher.Block
}

var secretHasher = sync.OnceValue(func() *keyedHasher {
	gmac, err := cipher.NewGCM(newSecretCipher())
	if err != nil {
		panic("transfer: GCM refuses AES: " + err.Error())
	}
	return &keyedHasher{gmac: gmac, nonce: make([]byte, gmac.NonceSize()), block: newSecretCipher()}
})

func newSecretCipher() cipher.Block {
	key := make([]byte, 16)
	rand.Read(key) // never returns an error
	block, err := aes.NewCipher(key)
	if err != nil {
		panic("transfer: AES refuses a key of 128 bits: " + err.Error())
	}
	return block
}

// sum returns the 16-byte hash of the input. The result uses the input's spare capacity, if that suffices.
func (h *keyedHasher) sum(input []byte) []byte {
	hash := input[len(input):]
	if len(input) < aes.BlockSize { // Such an input fits into the block with its length, which halves the time.
		hash = append(hash, make([]byte, aes.BlockSize)...)
		copy(hash, input)
		hash[aes.BlockSize-1] = byte(len(input))
	} else {
		hash = h.gmac.Seal(hash, h.nonce, nil, input)
	}
	h.block.Encrypt(hash, hash)
	return hash
}
