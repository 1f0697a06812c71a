package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

//go:embed hnswlib.cc.txt
var hnswlibSource string

// library holds the pipes to the child process that runs hnswlib.
type library struct {
	in  io.WriteCloser
	out *bufio.Reader
}

// startHnswlib compiles the library for this processor, and fills d.truth and an index.
func startHnswlib(ctx context.Context, d *data) (who *contender, stop func() error, err error) {
	program := d.path + ".program"
	compiler := exec.CommandContext(ctx, "g++", "-O3", "-march=native", "-ffast-math", "-o", program, "-x", "c++", "-")
	compiler.Stdin, compiler.Stderr = strings.NewReader(hnswlibSource), os.Stderr
	if err := compiler.Run(); err != nil {
		return nil, nil, fmt.Errorf("%w; Debian has what is needed as g++ and libhnswlib-dev", err)
	}
	cmd := exec.CommandContext(ctx, program, d.path, strconv.Itoa(d.dim), strconv.Itoa(d.count), strconv.Itoa(queries))
	cmd.Stderr = os.Stderr
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		return nil, nil, err
	}
	l := &library{in, bufio.NewReader(out)}
	stop = func() error { return errors.Join(in.Close(), cmd.Wait()) }
	who = &contender{name: "hnswlib", search: func(ef int) ([]int, time.Duration, error) {
		return l.ask("search", strconv.Itoa(ef))
	}}
	if who.cost, err = l.fill(d); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return who, stop, nil
}

// fill sets d.truth to the exact nearest neighbours, builds the index, and returns the cost of building it. The results
// are cached in files, so a later run loads the saved index instead.
func (l *library) fill(d *data) (c cost, err error) {
	d.truth, err = kept(d.path+".truth.json", func() ([]int, error) {
		found, _, err := l.ask("truth", "")
		return found, err
	})
	if err != nil {
		return c, err
	}

	isBuilt := false
	c, err = kept(d.path+".hnswlib.json", func() (cost, error) {
		_, took, errBuild := l.ask("build", "")
		memory, _, errMemory := l.ask("memory", "")
		_, _, errSave := l.ask("save", d.path+".hnswlib")
		if err := errors.Join(errBuild, errMemory, errSave); err != nil {
			return cost{}, err
		}
		isBuilt = true
		return cost{Insert: took, Resident: int64(memory[0])}, nil
	})
	if err == nil && !isBuilt {
		_, _, err = l.ask("load", d.path+".hnswlib")
	}
	return c, err
}

// ask sends a command to the hnswlib process, and returns the integers in the reply and the CPU time that the command
// took.
func (l *library) ask(verb, argument string) (numbers []int, took time.Duration, err error) {
	if _, err := fmt.Fprintln(l.in, verb, argument); err != nil {
		return nil, 0, err
	}
	line, err := l.out.ReadString('\n')
	if err != nil {
		return nil, 0, fmt.Errorf("hnswlib, %s: %w", verb, err)
	}
	for word := range strings.FieldsSeq(line) {
		n, err := strconv.Atoi(word)
		numbers = append(numbers, n)
		if err != nil {
			return nil, 0, err
		}
	}
	// The reply starts with the CPU time in nanoseconds.
	return numbers[1:], time.Duration(numbers[0]), nil
}
