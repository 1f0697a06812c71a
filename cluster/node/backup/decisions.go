package backup

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// decisions finds the decision on a long script, which is a later entry of the log, possibly after the point in time
// that is restored. Most logs have no long script, so the log is read a second time only when the first one is met.
type decisions struct {
	readLog func(each func(*pb.Entry) error) error // reads the whole log; nil: there is none, or it has been read
	known   map[engine.LongScript]engine.Verdict
	err     error // of readLog
}

// verdict is for Engine.OnLong. A script without a decision in the log is undone: no client had seen its result when
// the log ended, and the script may have no end.
func (d *decisions) verdict(s engine.LongScript, _ bool) engine.Verdict {
	if read := d.readLog; read != nil {
		d.readLog, d.known = nil, map[engine.LongScript]engine.Verdict{}
		d.err = read(d.note)
	}
	if v := d.known[s]; v != engine.Undecided {
		return v
	}
	return engine.Kill
}

// note keeps the first decision on each script, which is the one that counts.
func (d *decisions) note(e *pb.Entry) error {
	data, err := cluster.WholeBatch(e)
	if s, v, ok := engine.ReadDecision(data); ok && d.known[s] == engine.Undecided {
		d.known[s] = v
	}
	return err
}
