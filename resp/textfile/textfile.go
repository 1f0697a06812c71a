// Package textfile reads text as editors and shells of any system save it: configuration files, ACL files, passwords,
// certificates and keys. Every text file that users save is read through this package.
package textfile

import (
	"crypto/tls"
	"errors"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ByteOrderMark is the Unicode byte-order mark (BOM), which Windows programs put at the start of a text file.
const ByteOrderMark = "\ufeff"

// normalizer turns each line end into LF. Without the rule for CR, a leading comment would hide the whole file. It also
// removes the marks of concatenated files, because package pem silently skips a block behind a mark.
var normalizer = strings.NewReplacer("\r\n", "\n", "\r", "\n", ByteOrderMark, "")

var errZeroByte = errors.New("the file has a zero byte, as in UTF-32 or in UTF-16 without a byte-order mark: " +
	"save it as UTF-8")

// Decode returns the text of a file with LF as its line end, and without byte-order marks. A file with the mark of
// UTF-16 is converted to UTF-8. Bytes of any other encoding stay as they are.
func Decode(data []byte) (string, error) {
	text, _, err := transform.String(unicode.BOMOverride(transform.Nop), string(data))
	if strings.Contains(text, "\x00") {
		return "", errZeroByte
	}
	return normalizer.Replace(text), err
}

// Read returns the decoded text of the file at path. Every error names the path.
func Read(path string) (string, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}

	text, err := Decode(data)
	if err != nil {
		return "", &os.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// ReadPassword returns the first line of a file, or the value of an environment variable if the path is empty.
func ReadPassword(path, variable string) (string, error) {
	if path == "" {
		return os.Getenv(variable), nil
	}
	text, err := Read(path)
	line, _, _ := strings.Cut(text, "\n")
	return line, err
}

// ReadKeyPair is like tls.LoadX509KeyPair, but decodes the files.
func ReadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := Read(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}

	key, err := Read(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair([]byte(cert), []byte(key))
}
