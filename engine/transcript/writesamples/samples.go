// Package writesamples has a sample of every write command, for the tests of replication and of moves between shards.
// samples.txt describes the format.
package writesamples

import (
	"crypto/sha256"
	_ "embed" // for samples.txt
	"fmt"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

//go:embed samples.txt
var text string

// elements is how many times Fill repeats the command that adds to each large key.
const elements = 300

// Fill returns the commands that make the large keys.
func Fill() (commands [][]string) {
	for line := range strings.Lines(text) {
		line, fills := strings.CutPrefix(line, "+ ")
		for n := 1; fills && n <= elements; n++ {
			random := fmt.Sprintf("%.20x", sha256.Sum256([]byte{byte(n), byte(n >> 8)}))
			words := strings.NewReplacer("$n", strconv.Itoa(n), "$text", random).Replace(line)
			commands = append(commands, strings.Fields(words))
		}
	}
	return commands
}

// Sample is a sequence of commands separated by " ; ". The last is the write under test, and the others set up its
// keys.
type Sample string

// All returns the samples, in the order in which they must run.
func All() (samples []Sample) {
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' && line[0] != '+' {
			samples = append(samples, Sample(line))
		}
	}
	return samples
}

// Words returns the words of the command under test. The names of its keys are among them.
func (s Sample) Words() []string {
	lines := strings.Split(string(s), " ; ")
	return strings.Fields(lines[len(lines)-1])
}

// Row returns the command table entry of the command under test.
func (s Sample) Row() *engine.Command {
	words := s.Words()
	row := engine.Lookup([]byte(words[0]))
	if row != nil && row.Sub != nil {
		return engine.LookupSub(row, []byte(words[1]))
	}
	return row
}

// Run calls do for each command. do returns the text of the reply.
func (s Sample) Run(do func(args []string, isUnderTest bool) string) {
	lines, reply := strings.Split(string(s), " ; "), ""
	for i, line := range lines {
		args := strings.Fields(line)
		words := strings.NewReplacer("$dump", reply, "$prefix", "#!lua name=lib\n")
		for j := range args {
			args[j] = words.Replace(args[j])
		}
		reply = do(args, i == len(lines)-1)
	}
}

// BytesMax is how many bytes the sample may add to a replication stream. Each large key has more than twice as many.
const BytesMax = 1500
