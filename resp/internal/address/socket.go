package address

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// IsSocket reports whether a Unix socket exists at the path.
func IsSocket(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().Type() == fs.ModeSocket
}

// ParseSource is like Parse, but also accepts a Unix socket, by its path or in the form of redis-py:
//
//	unix://[[USER]:PASSWORD@]/PATH[?db=DATABASE]
func ParseSource(text string) (a Address, err error) {
	if rest, isURL := strings.CutPrefix(text, "unix://"); isURL {
		return parseSocketURL(rest)
	}
	if !filepath.IsAbs(text) && !IsSocket(text) {
		return Parse(text)
	}
	a.Socket, err = filepath.Abs(text)
	return a, err
}

// parseSocketURL parses the text after unix://.
func parseSocketURL(text string) (a Address, err error) {
	if at := strings.LastIndex(text, "@/"); at >= 0 {
		a.setLogin(text[:at])
		text = text[at+1:]
	}

	path, query, _ := strings.Cut(text, "?")
	if !filepath.IsAbs(path) || a.setDatabase("", query) != nil {
		return Address{}, errors.New("invalid address: use unix://[[USER]:PASSWORD@]/PATH[?db=DATABASE]")
	}
	a.Socket = unescape(path)
	return a, nil
}
