package obedient

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

// Report is the report in the output of `foxtail status --json`.
type Report struct {
	Level    string    `json:"level"`
	Headline string    `json:"headline"`
	Detail   string    `json:"detail"`
	Outages  []Outage  `json:"outages"`
	Troubles []Trouble `json:"troubles"`
}

// Outage is a set of nodes at which reads or writes fail.
type Outage struct {
	Nodes  []string     `json:"nodes"`
	Reads  health.Cause `json:"reads"`
	Writes health.Cause `json:"writes"`
}

// Trouble is a finding or a notice.
type Trouble struct {
	Kind     string        `json:"kind"`
	Level    string        `json:"level"`
	Headline string        `json:"headline"`
	Detail   string        `json:"detail"`
	Nodes    []string      `json:"nodes"`
	Steps    []health.Step `json:"steps"`
}

// OfKind returns the findings of one kind.
func (r *Report) OfKind(kind string) []Trouble {
	return slices.DeleteFunc(slices.Clone(r.Troubles), func(t Trouble) bool { return t.Kind != kind })
}

// Status runs `foxtail status --json` once against the asked node.
func (o *Operator) Status() (Report, error) {
	addresses := o.Asked.Addr()
	if o.AlsoAsked != nil {
		addresses += "," + o.AlsoAsked.Addr()
	}
	args := slices.Concat([]string{"status", "--json"}, o.StatusFlags, []string{addresses})
	cmd := child.Command(harness.Binary(o.t), args...)
	cmd.Env = o.environment()
	out, err := cmd.Output()
	if err != nil && !errors.As(err, new(*exec.ExitError)) { // The exit code only repeats the level.
		return Report{}, err
	}

	var status struct {
		Report Report `json:"report"`
	}
	if err := json.Unmarshal(out, &status); err != nil {
		return Report{}, fmt.Errorf("foxtail status prints %q: %w", out, err)
	}
	return status.Report, nil
}

// pollInterval is the time between two requests for the status, each of which starts a process.
const pollInterval = 200 * time.Millisecond

// Await polls the status until check accepts a report, and returns that report.
func (o *Operator) Await(what string, check func(*Report) error) (report Report) {
	o.t.Helper()
	var askedAt time.Time
	harness.Within(o.t, o.WaitMax, what, func() (err error) {
		time.Sleep(pollInterval - time.Since(askedAt))
		askedAt = time.Now()
		if report, err = o.Status(); err != nil {
			return err
		}
		if o.Audit != nil {
			o.Audit(&report)
		}
		if err := check(&report); err != nil {
			return fmt.Errorf("%w; the status says %q: %+v", err, report.Headline, report.Troubles)
		}
		return nil
	})
	return report
}
