package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"unsafe"
)

const (
	queries = 1000
	wanted  = 10 // nearest neighbours per query
)

// data is a benchmark data set of unit vectors followed by query vectors, in a memory-mapped file.
type data struct {
	name, path string // path begins the names of all files of the set
	count, dim int
	floats     []byte
	truth      []int // exact nearest neighbours of each query, concatenated
}

func openData(dir, name string) (*data, error) {
	d := &data{name: name, path: filepath.Join(dir, name)}
	size, isShared := strings.CutSuffix(name, "s")
	if _, err := fmt.Sscanf(size+"\n", "%dx%d\n", &d.count, &d.dim); err != nil || d.count < queries || d.dim < 1 {
		return nil, errors.New("a set is named as 100000x128 or 100000x128s, and has at least 1000 vectors")
	}
	if _, err := kept(d.path+".json", func() (bool, error) { return true, d.write(isShared) }); err != nil {
		return nil, err
	}
	f, err := os.Open(d.path)
	if err != nil {
		return nil, err
	}
	d.floats, err = syscall.Mmap(int(f.Fd()), 0, (d.count+queries)*d.dim*4, syscall.PROT_READ, syscall.MAP_SHARED)
	return d, errors.Join(err, f.Close())
}

func (d *data) close() error { return syscall.Munmap(d.floats) }

func (d *data) blob(i int) []byte  { return d.floats[i*d.dim*4:][:d.dim*4] }
func (d *data) query(q int) []byte { return d.blob(d.count + q) }
func (d *data) vector(i int) []float32 {
	return unsafe.Slice((*float32)(unsafe.Pointer(&d.blob(i)[0])), d.dim)
}

// write generates the data set's file. The vectors form 500 clusters of different sizes in a subspace of 32 or 48
// dimensions, with some noise in all dimensions. If isShared is true, a common component gives them a mean cosine
// similarity of 0.7, as in many embedding models.
func (d *data) write(isShared bool) error {
	r := rand.New(rand.NewPCG(7, uint64(d.dim)))
	normal := func(v []float32, scale float64) []float32 {
		for i := range v {
			v[i] = float32(r.NormFloat64() * scale)
		}
		return v
	}

	basis, groups := make([][]float32, 32+16*min(d.dim/500, 1)), make([][]float32, 500)
	for i := range basis {
		basis[i] = normal(make([]float32, d.dim), 1/math.Sqrt(float64(d.dim)))
	}
	for i := range groups {
		groups[i] = normal(make([]float32, len(basis)), 1)
	}
	shared, v := unit(normal(make([]float32, d.dim), 1)), make([]float32, d.dim)

	f, err := os.Create(d.path)
	if err != nil {
		return err
	}

	w := bufio.NewWriterSize(f, 1<<20)
	for i := 0; i < d.count+queries && err == nil; i++ {
		// A vector is noise plus a point near a cluster's centre. Multiplying two random numbers favours the first
		// clusters, which makes their sizes differ.
		normal(v, 0.1*math.Sqrt(float64(len(basis))/float64(d.dim)))
		for j, z := range groups[int(float64(len(groups))*r.Float64()*r.Float64())] {
			add(v, z+float32(0.6*r.NormFloat64()), basis[j])
		}
		unit(v)
		if isShared {
			add(v, float32(math.Sqrt(0.7/0.3)), shared)
			unit(v)
		}
		_, err = w.Write(unsafe.Slice((*byte)(unsafe.Pointer(&v[0])), 4*len(v)))
	}
	return errors.Join(err, w.Flush(), f.Close())
}

func add(v []float32, times float32, other []float32) {
	for i, f := range other[:len(v)] {
		v[i] += times * f
	}
}

func dot(a, b []float32) (sum float32) {
	for i, f := range b[:len(a)] {
		sum += a[i] * f
	}
	return sum
}

func unit(v []float32) []float32 {
	length := float32(math.Sqrt(float64(dot(v, v))))
	for i := range v {
		v[i] /= length
	}
	return v
}

// kept returns the result that is cached in the JSON file at path. If the file is missing, it calls work and caches
// the result.
func kept[T any](path string, work func() (T, error)) (result T, err error) {
	text, err := os.ReadFile(path)
	if err == nil {
		return result, json.Unmarshal(text, &result)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return result, err
	}
	if result, err = work(); err != nil {
		return result, err
	}
	if text, err = json.Marshal(result); err != nil {
		return result, err
	}
	return result, os.WriteFile(path, text, 0o644)
}
