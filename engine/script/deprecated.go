// Package script keeps an import path of version 0.1. It only forwards to the package that has the code.
//
// Deprecated: Use github.com/laurocaetano/foxtail/engine/transcript.
package script

import (
	"bufio"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// These types are described in the new package.
type (
	Backend  = transcript.Backend
	Bare     = transcript.Bare
	File     = transcript.File
	Kind     = transcript.Kind
	Marks    = transcript.Marks
	Mismatch = transcript.Mismatch
	Op       = transcript.Op
	Options  = transcript.Options
	Recorder = transcript.Recorder
	Remote   = transcript.Remote
	Report   = transcript.Report
	Server   = transcript.Server
	Step     = transcript.Step
	Stream   = transcript.Stream
	Value    = transcript.Value
)

// These constants are described in the new package.
const (
	OpCommand  = transcript.OpCommand
	OpNext     = transcript.OpNext
	OpSleep    = transcript.OpSleep
	OpRestart  = transcript.OpRestart
	OpSnapshot = transcript.OpSnapshot
	OpKill     = transcript.OpKill
	OpProto    = transcript.OpProto
	Status     = transcript.Status
	Error      = transcript.Error
	Integer    = transcript.Integer
	Bulk       = transcript.Bulk
	Null       = transcript.Null
	Array      = transcript.Array
	Map        = transcript.Map
	Set        = transcript.Set
	Push       = transcript.Push
	Double     = transcript.Double
	Bool       = transcript.Bool
	BigNumber  = transcript.BigNumber
	Verbatim   = transcript.Verbatim
)

// These variables are described in the new package.
var (
	ErrEnd = transcript.ErrEnd
)

// SplitArgs calls [transcript.SplitArgs].
func SplitArgs(line string) ([][]byte, error) { return transcript.SplitArgs(line) }

// NewBare calls [transcript.NewBare].
func NewBare(n int, reopen func(*engine.Engine) (*engine.Engine, error)) *Bare {
	return transcript.NewBare(n, reopen)
}

// ReadValue calls [transcript.ReadValue].
func ReadValue(r *bufio.Reader) (Value, error) { return transcript.ReadValue(r) }

// AppendCommand calls [transcript.AppendCommand].
func AppendCommand(dst []byte, args [][]byte) []byte { return transcript.AppendCommand(dst, args) }

// Parse calls [transcript.Parse].
func Parse(name string, text []byte) (*File, error) { return transcript.Parse(name, text) }

// FormatDouble calls [transcript.FormatDouble].
func FormatDouble(f float64) string { return transcript.FormatDouble(f) }

// NewRemote calls [transcript.NewRemote].
func NewRemote(s Server) *Remote { return transcript.NewRemote(s) }

// Err calls [transcript.Err].
func Err(format string, args ...any) Value { return transcript.Err(format, args...) }
