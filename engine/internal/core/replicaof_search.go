package core

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine/search"
)

// Redis tells its replicas and its AOF of changes of indexes in forms that clients don't use: with _ before the name,
// and with an ending that makes it no error if there is nothing to do (FT._CREATEIFNX, _FT._DROPINDEXIFX).
//
// The definitions in its RDB file are not read here. So such a command may be about an index that is unknown, and its
// failure must not keep the keys out.

// IsIndexCommand reports whether a name is that of a command of Redis' search, in any of its forms. The commands for
// suggestions are excluded: they write keys, so their failure must not be ignored.
func IsIndexCommand(name []byte) bool {
	plain := bytes.TrimPrefix(name, []byte("_"))
	return len(plain) > len("ft.") && EqualFold(plain[:len("ft.")], "ft.") && !isSuggestionCommand(name)
}

func isSuggestionCommand(name []byte) bool { return EqualFold(Truncate(name, len("ft.sug")), "ft.sug") }

// IndexCommandFor translates a search command from Redis's replication stream or AOF, such as FT._CREATEIFNX, into the
// equivalent Foxtail command. It returns an error if there is no equivalent.
func IndexCommandFor(args [][]byte) ([][]byte, error) {
	verb := bytes.TrimPrefix(bytes.TrimPrefix(bytes.ToUpper(args[0]), []byte("_"))[len("FT."):], []byte("_"))
	verb = bytes.TrimSuffix(bytes.TrimSuffix(verb, []byte("IFNX")), []byte("IFX"))
	args = slices.Clone(args)
	if isOld := string(verb) == "DROP"; (isOld || string(verb) == "DROPINDEX") && len(args) > 1 {
		deletes := isOld // Redis 8 keeps the keys in this command, and sends a DEL for each
		if len(args) > 2 {
			deletes = EqualFold(args[2], "dd")
		}
		verb, args = []byte("DROPINDEX"), args[:2]
		if deletes {
			args = append(args, []byte("DD"))
		}
	}
	args[0] = append([]byte("FT."), verb...)
	if cmd := Lookup(args[0]); cmd == nil || cmd.Flags&Write == 0 {
		return nil, fmt.Errorf("there is no %.40s here", args[0])
	}
	if string(verb) == "CREATE" && len(args) > 1 {
		if _, err := search.ParseCreate(args[1:], nil); err != nil {
			return nil, fmt.Errorf("index %.64q can't be made here: %w", args[1], err)
		}
	}
	return args, nil
}
