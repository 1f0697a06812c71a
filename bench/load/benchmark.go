package load

import (
	"bufio"
	"bytes"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

// RedisBenchmark runs the workload with the external redis-benchmark program. The result has no latency histogram, and
// its Elapsed is calculated from the reported throughput.
func (l Closed) RedisBenchmark(ctx context.Context) (r Result, err error) {
	host, port, err := net.SplitHostPort(l.Addr)
	if err != nil {
		return r, err
	}

	what := arguments(l.Test, l.Size)
	if l.Test == "set" || l.Test == "get" { // the built-in tests generate values of any size
		what = []string{"-t", l.Test, "-d", strconv.Itoa(l.Size)}
	}
	args := []string{"-h", host, "-p", port, "-c", strconv.Itoa(l.Clients), "-P", strconv.Itoa(l.Pipeline), "-r", strconv.Itoa(l.Keys), "-n", strconv.Itoa(l.Requests), "--dbnum", strconv.Itoa(l.DB), "--csv", "-e"}
	if l.Threads > 1 {
		args = append(args, "--threads", strconv.Itoa(l.Threads))
	}

	cmd := exec.CommandContext(ctx, "redis-benchmark", append(args, what...)...)
	var out, complaints bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &complaints
	if err := cmd.Run(); err != nil {
		return r, fmt.Errorf("redis-benchmark: %w: %s%s", err, out.Bytes(), complaints.Bytes())
	}

	perSecond, err := parseBenchmark(out.Bytes())
	if err != nil {
		return r, err
	}
	r.Ops = int64(l.Requests)
	r.Elapsed = time.Duration(float64(r.Ops) / perSecond * float64(time.Second))
	return r, nil
}

// parseBenchmark reads the throughput of the last test.
// The CSV output has a header that starts with "test", and then one line per test, such as "SET","81234.50".
func parseBenchmark(out []byte) (perSecond float64, err error) {
	last := ""
	for lines := bufio.NewScanner(bytes.NewReader(out)); lines.Scan(); {
		line := lines.Text()
		if strings.Contains(line, "Error from server") || strings.Contains(line, "ERR ") {
			return 0, errors.New(line)
		}
		if strings.HasPrefix(line, `"`) && !strings.HasPrefix(line, `"test"`) {
			last = line
		}
	}

	fields, err := csv.NewReader(strings.NewReader(last)).Read()
	if err != nil || len(fields) < 2 {
		return 0, fmt.Errorf("redis-benchmark printed no result: %.200q", out)
	}
	perSecond, err = strconv.ParseFloat(fields[1], 64)
	if err == nil && perSecond <= 0 {
		err = fmt.Errorf("redis-benchmark: %q requests a second", fields[1])
	}
	return perSecond, err
}
