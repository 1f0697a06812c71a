package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
)

// inputName stands for the path of a configuration on standard input, in messages. The name has no directory, so
// includes are relative to the working directory.
const inputName = "standard input"

// readInput reads standard input once and keeps the text, because a running node loads its configuration again.
var readInput = sync.OnceValues(func() ([]byte, error) { return io.ReadAll(os.Stdin) })

// Input returns the configuration that was read from standard input, or nil if the first argument was not "-".
func (c *Config) Input() []byte { return c.input }

// loadInput applies the directives on standard input. An empty input is an error, because a container that was started
// without -i would otherwise serve without its password.
func (l *loader) loadInput() error {
	data, err := readInput()
	if err != nil {
		return fmt.Errorf("can't read the configuration from standard input: %w", err)
	}
	if len(bytes.TrimSpace(data)) == 0 {
		return errors.New(`"-" reads the configuration from standard input, which is empty`)
	}

	l.input = data
	return l.loadText(inputName, data, 0)
}
