package serial

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Form is how a client sends a transaction.
type Form int

const (
	Block  Form = iota // MULTI ... EXEC
	Script             // EVAL
	Single             // a plain command, for a transaction with only one operation
)

const opsMax = 5

// Draw returns a random transaction on one to four of the keys. The elements that it appends are prefixed with name,
// which must be unique among all transactions.
func Draw(r *rand.Rand, keys []string, name string) *Transaction {
	t := &Transaction{}
	some := r.Perm(len(keys))[:1+r.IntN(min(4, len(keys)))]
	for i := range 1 + r.IntN(opsMax) {
		op := Op{Key: keys[some[min(i, r.IntN(len(some)))]]}
		if r.IntN(2) == 0 {
			op.Append = fmt.Sprint(name, ".", i)
		}
		t.Ops = append(t.Ops, op)
	}
	return t
}

// Writes reports whether the transaction appends anything.
func (t *Transaction) Writes() bool {
	for _, op := range t.Ops {
		if op.Append != "" {
			return true
		}
	}
	return false
}

// Keys returns the keys of the transaction.
func (t *Transaction) Keys() (keys []string) {
	for _, op := range t.Ops {
		if !slices.Contains(keys, op.Key) {
			keys = append(keys, op.Key)
		}
	}
	return keys
}

// DrawForm randomly chooses a valid way to send the transaction: MULTI/EXEC, a script, or a single command.
func (t *Transaction) DrawForm(r *rand.Rand) Form {
	if len(t.Ops) == 1 && t.Watched == 0 {
		return Form(r.IntN(3))
	}
	if t.Watched > 0 {
		return Block
	}
	return Form(r.IntN(2))
}

const script = `local replies = {}
for i, key in ipairs(KEYS) do
	if ARGV[i] == '' then replies[i] = redis.call('LRANGE', key, 0, -1) else replies[i] = redis.call('RPUSH', key, ARGV[i]) end
end
return replies`

// Command returns the command of an operation.
func (op Op) Command() []string {
	if op.Append == "" {
		return []string{"LRANGE", op.Key, "0", "-1"}
	}
	return []string{"RPUSH", op.Key, op.Append}
}

// Commands returns the commands that send the transaction in the given form. The argument once is empty, or holds the
// deduplication prefix: "ONCE", a session and a sequence number. The reply to the last command is the transaction's
// result.
func (t *Transaction) Commands(form Form, once []string) (commands [][]string) {
	// The leading operations are reads under WATCH, which are sent before the transaction.
	ops := t.Ops[t.Watched:]
	switch form {
	case Single:
		return [][]string{append(once[:len(once):len(once)], ops[0].Command()...)}
	case Script:
		command := append(once[:len(once):len(once)], "EVAL", script, strconv.Itoa(len(ops)))
		for _, op := range ops {
			command = append(command, op.Key)
		}
		for _, op := range ops {
			command = append(command, op.Append)
		}
		return [][]string{command}
	}
	commands = append(commands, []string{"MULTI"})
	if len(once) > 0 {
		commands = append(commands, once)
	}
	for _, op := range ops {
		commands = append(commands, op.Command())
	}
	return append(commands, []string{"EXEC"})
}

// Replied stores the results of a successful transaction in its operations. v is the reply to the last command from
// Commands. Replied fails if v is malformed.
func (t *Transaction) Replied(form Form, once []string, v client.Value) error {
	ops := t.Ops[t.Watched:]
	replies := v.Elems
	if form == Single {
		replies = []client.Value{v}
	} else if form == Block && len(once) > 0 && len(replies) > 0 {
		// The first element of the reply to EXEC belongs to ONCE.
		replies = replies[1:]
	}
	if len(replies) != len(ops) {
		return fmt.Errorf("%d replies to %d operations: %v", len(replies), len(ops), v)
	}
	for i, reply := range replies {
		if err := ops[i].Replied(reply); err != nil {
			return err
		}
	}
	return nil
}

// Unanswered records that the transaction's reply will never arrive, although the transaction may still take effect.
// It drops the reads whose results are unknown.
func (t *Transaction) Unanswered() {
	t.Outcome, t.End = Unknown, Never
	reads := func(op Op) bool { return op.Append == "" }
	t.Ops = append(t.Ops[:t.Watched:t.Watched], slices.DeleteFunc(slices.Clone(t.Ops[t.Watched:]), reads)...)
}

// Replied notes the reply to an operation.
func (op *Op) Replied(v client.Value) error {
	if op.Append != "" {
		if op.Len = int(v.Int); v.Kind != client.Integer || op.Len < 1 {
			return fmt.Errorf("the reply to RPUSH is %v", v)
		}
		return nil
	}
	if v.Kind != client.Array {
		return fmt.Errorf("the reply to LRANGE is %v", v)
	}
	op.List = nil
	for _, element := range v.Elems {
		op.List = append(op.List, element.Str)
	}
	return nil
}
