package seal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// classicIdentity returns an identity of the kind that is not post-quantum.
func classicIdentity() *age.X25519Identity {
	//lint:ignore SA1019 Users have such keys, and their short header lets a test change every byte.
	return must(age.GenerateX25519Identity())
}

func classicKey() *Key { return must(newKey(classicIdentity())) }

func randomBytes(size int) []byte {
	b := make([]byte, size)
	must(rand.NewChaCha8([32]byte{}).Read(b))
	return b
}

func sealAll(k *Key, plain io.Reader) (sealed []byte, err error) {
	err = k.Seal(plain, func(r io.Reader) (err error) {
		sealed, err = io.ReadAll(r)
		return err
	})
	return sealed, err
}

func openAll(k *Key, sealed io.Reader) ([]byte, error) {
	r, err := k.Open(io.NopCloser(sealed), "file")
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

func TestSealedFilesOpenAndKeepTheirBound(t *testing.T) {
	for _, k := range []*Key{classicKey(), must(newKey(must(age.GenerateHybridIdentity())))} {
		for _, size := range []int{1, 200, 240, chunkBytes - 300, chunkBytes, blockBytes, blockBytes + 1, 3 << 20} {
			for _, plain := range [][]byte{randomBytes(size), bytes.Repeat([]byte("x"), size)} {
				sealed := must(sealAll(k, bytes.NewReader(plain)))
				if n := int64(len(sealed)); n > k.SealedBytesMax(int64(size)) || !k.isSealedSize(n) {
					t.Errorf("%d bytes are sealed in %d, which is above the bound or lacks the padding", size, n)
				}
				if got, err := openAll(k, bytes.NewReader(sealed)); err != nil || !bytes.Equal(got, plain) {
					t.Errorf("%d bytes are opened as %d: %v", size, len(got), err)
				}
			}
		}
	}
}

func TestSealedFileIsZstdInsideAge(t *testing.T) {
	k, plain := classicKey(), strings.Repeat("session:1 token\n", 10_000)
	sealed := must(sealAll(k, strings.NewReader(plain)))
	if bytes.Contains(sealed, []byte("token")) || len(sealed) > len(plain)/100 {
		t.Errorf("the sealed file has %d bytes, or shows its contents", len(sealed))
	}
	z := must(zstd.NewReader(must(age.Decrypt(bytes.NewReader(sealed), k.identity))))
	defer z.Close()
	if got := must(io.ReadAll(z)); string(got) != plain {
		t.Errorf("the libraries read %d bytes, want %d", len(got), len(plain))
	}
}

func TestSealedFramesOpenAndKeepTheirBound(t *testing.T) {
	k, head := classicKey(), []byte("head")
	sizes := []int{chunkBytes, 3 << 20}
	for size := range paddingBytes {
		sizes = append(sizes, size+1)
	}
	for _, size := range sizes {
		tail := randomBytes(size)
		r, bytesMax, err := k.SealFrames(AppendFrame(nil, head), AppendFrame(AppendFrame(nil, tail), tail))
		sealed := must(io.ReadAll(must(r, err)))
		if n := int64(len(sealed)); n > bytesMax || !k.isSealedSize(n) {
			t.Errorf("%d bytes are sealed in %d, which is above the bound or lacks the padding", size, n)
		}
		got, err := openAll(k, bytes.NewReader(sealed))
		if err != nil || !bytes.Equal(got, slices.Concat(head, tail, tail)) {
			t.Errorf("%d bytes are opened as %d: %v", size, len(got), err)
		}
		if _, err := openAll(k, bytes.NewReader(sealed[:len(sealed)-1])); !wal.IsDamage(err) {
			t.Errorf("%d bytes open without the last byte of their file: %v", size, err)
		}
	}
}

func TestFramesAreDecompressedAfterAPartialRead(t *testing.T) {
	k := classicKey()
	sealed := must(sealAll(k, bytes.NewReader(randomBytes(3*blockBytes))))
	r := must(k.Open(io.NopCloser(bytes.NewReader(sealed)), "file"))
	must(r.Read(make([]byte, 1)))
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	if got, err := AppendPlain(nil, AppendFrame(nil, []byte("plain"))); string(got) != "plain" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}

func TestDamageOfASealedFileNamesItsKind(t *testing.T) {
	k := classicKey()
	expect := func(what string, file []byte, reason string) {
		t.Helper()
		_, err := openAll(k, bytes.NewReader(file))
		if damage, ok := errors.AsType[*wal.DamageError](err); !ok || damage.Reason != reason {
			t.Fatalf("%s: %v, want %q", what, err, reason)
		}
	}

	for size, stride := range map[int]int{100: 1, 3 * chunkBytes: 4099} {
		sealed := must(sealAll(k, bytes.NewReader(randomBytes(size))))
		for at := 0; at < len(sealed); at += stride {
			changed := bytes.Clone(sealed)
			changed[at] ^= 1 << (at % 8)
			expect(fmt.Sprintf("a changed bit at %d of %d", at, len(sealed)), changed, Changed)

			// One length in paddingBytes cannot be told from a complete file, and is still reported as damage.
			reason := Truncated
			if k.isSealedSize(int64(at)) {
				reason = Changed
			}
			expect(fmt.Sprintf("%d of %d bytes", at, len(sealed)), sealed[:at], reason)
		}
		expect("a lost last byte", sealed[:len(sealed)-1], Truncated)
		if size > chunkBytes {
			expect("a lost last chunk", sealed[:k.headerBytes+3*(chunkBytes+tagBytes)], Truncated)
		}
	}
}

func TestErrorOfTheStoreIsNoDamage(t *testing.T) {
	k, broken := classicKey(), errors.New("the connection is broken")
	sealed := must(sealAll(k, bytes.NewReader(randomBytes(2*chunkBytes))))
	for _, at := range []int{0, 50, int(k.headerBytes), chunkBytes + 1000, len(sealed)} {
		_, err := openAll(k, io.MultiReader(bytes.NewReader(sealed[:at]), iotest.ErrReader(broken)))
		if err != broken {
			t.Errorf("after %d bytes: %v", at, err)
		}
	}
}

func TestFileIsNotFinishedAfterItsSourceHasFailed(t *testing.T) {
	k := classicKey()
	for _, size := range []int{0, 10, 3 * blockBytes} {
		source := io.MultiReader(bytes.NewReader(randomBytes(size)), iotest.ErrReader(io.ErrUnexpectedEOF))
		part, err := sealAll(k, source)
		if err != io.ErrUnexpectedEOF {
			t.Errorf("after %d bytes: %v", size, err)
		}
		if _, err := openAll(k, bytes.NewReader(part)); !wal.IsDamage(err) {
			t.Errorf("the part with %d bytes opens: %v", size, err)
		}
	}
}

func TestKeyFilesAsUsersSaveThem(t *testing.T) {
	first, second := must(age.GenerateHybridIdentity()), classicIdentity()
	read := func(text string) ([]*Key, error) {
		path := filepath.Join(t.TempDir(), "backup.key")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return ReadKeys(path)
	}

	firstID, secondID := must(newKey(first)).ID, must(newKey(second)).ID
	for _, format := range []string{"\ufeff# new\r\n%s\r\n\r\n%s", "  # pasted\n  %s \n \n\t%s\u00a0"} {
		keys, err := read(fmt.Sprintf(format, first, second))
		if err != nil || len(keys) != 2 || keys[0].ID != firstID || keys[1].ID != secondID {
			t.Errorf("%q gives %d keys: %v", format, len(keys), err)
		}
	}

	secret := second.String()
	for _, text := range []string{"", "# a comment\n", second.Recipient().String(), secret[:len(secret)-1]} {
		_, err := read(text)
		if err == nil || !strings.Contains(err.Error(), "is not a backup key") ||
			strings.Contains(err.Error(), secret[20:40]) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzOpen(f *testing.F) {
	k := classicKey()
	f.Add(must(sealAll(k, strings.NewReader("plain"))))
	f.Fuzz(func(t *testing.T, file []byte) {
		if got, err := openAll(k, bytes.NewReader(file)); string(got) != "plain" && !wal.IsDamage(err) {
			t.Errorf("%q, %v", got, err)
		}
	})
}
