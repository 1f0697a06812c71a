package backup

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// decisions finds the decision on a long script or command, which is a later entry of the log, possibly after the point
// in time that is restored. Most logs have no long work, so the log is read a second time only when some is met.
type decisions struct {
	readLog func(each func(*pb.Entry) error) error // reads the whole log; nil: there is none, or it has been read
	known   engine.Verdicts
	err     error // of readLog
}

// verdict is for Engine.OnLong. Work without a decision in the log is undone: no client had seen its result when the
// log ended, and the work may have no end.
func (d *decisions) verdict(s engine.LongScript, _ bool) engine.Verdict {
	if read := d.readLog; read != nil {
		d.readLog = nil
		d.err = read(d.note)
	}
	if v := d.known.Of(s); v != engine.Undecided {
		return v
	}
	return engine.Kill
}

func (d *decisions) note(e *pb.Entry) error {
	data, err := cluster.WholeBatch(e)
	d.known.Note(data)
	return err
}
