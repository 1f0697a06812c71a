package core

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
)

// After each accepted extreme value, mutated payload or change of a user, and after some other entries, the snapshot
// must load and give the same snapshot again. That must also hold after Detach, which makes a restored cluster from a
// backup. The RDB file of the state must be readable too, because SAVE, replicas and moves between shards need it.
func TestEveryStateReloads(t *testing.T) {
	p := property{roles: []twinRole{twinLeader}, prefersExtremes: true, check: (*historyRun).checkReloading}
	p.test(t)
}

func (r *historyRun) checkReloading(isLast bool) *historyFault {
	leader := r.twins[0]
	isAccepted := slices.ContainsFunc(leader.replies, func(reply *wireReply) bool { return !isErrorReply(reply) })
	checksDetach := isLast || leader.rand.IntN(12) == 0
	if !checksDetach && !(r.step.isExtreme && isAccepted) {
		return nil
	}

	reloaded, fault := r.reload(leader.e, "the state")
	if fault != nil {
		return fault
	}
	if err := readOwnRDB(leader.e); err != nil {
		return &historyFault{kind: "the RDB file does not load", detail: err.Error()}
	}
	if !checksDetach {
		return nil
	}

	reloaded.Detach()
	detached, fault := r.reload(reloaded, "the detached state")
	if fault != nil {
		return fault
	}
	// The first entry of the restored cluster runs the work that is due.
	first := Entry{Index: r.step.index + 1, Term: 1, UnixMs: r.step.unixMs + 1000, Data: LevelBatch(Level)}
	if err := detached.Apply(first, NoClients); err != nil {
		return &historyFault{kind: "Apply fails after Detach", detail: err.Error()}
	}
	return nil
}

// reload returns a new engine from a snapshot of e, and checks that the new engine has the same snapshot.
func (r *historyRun) reload(e *Engine, subject string) (*Engine, *historyFault) {
	r.total.restores++
	want := mustSnapshot(e)
	reloaded, err := Restore(r.twins[0].options(), bytes.NewReader(want))
	if err != nil {
		return nil, &historyFault{kind: subject + " does not load", detail: err.Error()}
	}
	r.total.snapshots++
	if got := mustSnapshot(reloaded); !bytes.Equal(want, got) {
		return nil, &historyFault{kind: subject + " loads as another state", detail: describeStates(want, got)}
	}
	return reloaded, nil
}

// readOwnRDB writes the keys of e as an RDB file, and decodes each of them.
func readOwnRDB(e *Engine) error {
	s := e.Snapshot()
	defer s.Release()
	var data bytes.Buffer
	if _, err := s.WriteRDBForFoxtail(&data); err != nil {
		return err
	}
	file, err := value.NewRDBFile(data.Bytes())
	if err != nil {
		return err
	}
	file.Values = value.RDBNoValues
	return file.Each(func(r *value.RDBRecord) error {
		if r.Missing != "" {
			return fmt.Errorf("key %q is skipped: %s", r.Key, r.Missing)
		}
		return nil
	})
}

// extremeWords replace arguments. A command that accepts one must not leave a state that a snapshot cannot hold.
var extremeWords = []string{
	"", "x", "0", "-0", "-1", "1.5", "1e308", "1e400", "inf", "-inf", "nan", "a\x00\r\n\xff", "*", "$",
	"9223372036854775807", "-9223372036854775808", "-9223372036854775807", "18446744073709551615",
	"4611686018427387904", "9000000000000000", "0-0", "18446744073709551615-18446744073709551615",
}

// addDeepDocument adds a JSON.SET of a document near the greatest depth. The innermost value is often so long that a
// snapshot is parsed in pieces. The next entry deletes the document, which takes long to load.
func (g *generator) addDeepDocument() {
	const longBytes = 270_000
	r := g.rand
	inner := pick(r, "0."+strings.Repeat("1", longBytes), "-1."+strings.Repeat("0", longBytes)+"e2",
		strconv.Quote(strings.Repeat("é\n", longBytes/4)), "["+strings.Repeat("1000000,", longBytes/8)+"1]")
	brackets := pick(r, [2]string{"[", "]"}, [2]string{`{"a":`, "}"})
	depth := pick(r, 126, 127, 127, 127, 127, 127, 128)
	g.add("JSON.SET", g.tag()+"deep", "$", strings.Repeat(brackets[0], depth)+inner+strings.Repeat(brackets[1], depth))
	g.isExtreme = true
	g.cleanup = []string{"DEL", g.tag() + "deep"}
}

// overflowScript lets a consumer group read a stream beyond the greatest value of its counter.
const overflowScript = `local greatest = '9223372036854775807'
local id = redis.call('XADD', KEYS[1], '*', 'f', 1)
redis.call('XSETID', KEYS[1], id, 'ENTRIESADDED', greatest)
redis.pcall('XGROUP', 'CREATE', KEYS[1], 'g0', id)
redis.call('XGROUP', 'SETID', KEYS[1], 'g0', id, 'ENTRIESREAD', greatest)
redis.call('XADD', KEYS[1], '*', 'f', 2)
return redis.call('XREADGROUP', 'GROUP', 'g0', 'c0', 'STREAMS', KEYS[1], '>')`

// encodeMutants adds RESTORE commands whose payloads differ slightly from the leader's DUMP of the key in op.words.
// The last command replaces that key, so that later commands work on the mutant.
func (r *historyRun) encodeMutants(b *BatchWriter, op *historyOp) {
	const mutants, payloadBytesMax = 8, 10_000
	e, key := r.twins[0].e, op.words[0]
	dump := toArgs([]string{"DUMP", key})
	reply := wireReply{proto: 2}
	e.View(op.db, Lookup(dump[0]), dump, r.step.unixMs, &reply, 0)
	_, payload, _ := bytes.Cut(bytes.TrimSuffix(reply.out, []byte("\r\n")), []byte("\r\n"))
	if len(payload) <= dumpFooter || len(payload) > payloadBytesMax {
		return
	}

	body, footer := payload[:len(payload)-dumpFooter], payload[len(payload)-dumpFooter:]
	random := rand.New(rand.NewPCG(r.h.seed, r.step.index))
	for i := range mutants {
		target := key
		if i < mutants-1 {
			target += ":mutant" + strconv.Itoa(i)
		}
		mutant := dumpPayload(binary.LittleEndian.Uint16(footer), mutate(random, body))
		b.Command(op.db, toArgs([]string{"RESTORE", target, "0", string(mutant), "REPLACE"}))
	}
}

// mutate returns a copy of an encoded value with one changed byte or number.
func mutate(r *rand.Rand, body []byte) []byte {
	body = bytes.Clone(body)
	at := r.IntN(len(body))
	extreme := pick[uint64](r, 0, 1<<48, 1<<62, math.MaxInt64, 1<<63, math.MaxUint64, math.Float64bits(math.Inf(1)))
	switch r.IntN(5) {
	case 0:
		body[at] ^= 1 << r.IntN(8)
	case 1, 2:
		body[at] = pick[byte](r, 0, 1, 0x3f, 0x40, 0x7f, 0x80, 0xff)
	case 3: // The payload has times and scores in 8 bytes.
		copy(body[at:], binary.LittleEndian.AppendUint64(nil, extreme))
	default: // A counter of one byte gets the longest encoding.
		body = slices.Replace(body, at, at+1, binary.BigEndian.AppendUint64([]byte{dumpLen64}, extreme)...)
	}
	return body
}
