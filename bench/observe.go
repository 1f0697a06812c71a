package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

// pause waits for the duration d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err()
}

// await polls until try succeeds. After 20 seconds, await returns the last error.
func await(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	for {
		if err := try(); err == nil || pause(ctx, 20*time.Millisecond) != nil {
			return err
		}
	}
}

// busyPercent is the share of a core from which a server without requests counts as busy.
const busyPercent = 10

// quiesce lets a server finish the work that follows loading, such as a snapshot or the sorting of new keys, so that
// the work is not charged to the first workload. A server that is still busy after ten seconds is measured as it is.
func quiesce(ctx context.Context, who contender) error {
	for range 100 {
		if share, err := idleShare(ctx, who, 100*time.Millisecond); err != nil || share < busyPercent {
			return err
		}
	}
	return nil
}

// infoSum returns the sum of a numeric field of INFO over the servers at the given addresses.
func infoSum(ctx context.Context, field string, addrs ...string) (sum float64, err error) {
	for _, addr := range addrs {
		info, err := client.Ask(ctx, addr, nil, []string{"INFO", "ALL"})
		if err != nil {
			return 0, err
		}
		_, text, _ := strings.Cut(info.Str, "\n"+field+":")
		text, _, _ = strings.Cut(text, "\r")
		value, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return 0, fmt.Errorf("field %s of INFO: %w", field, err)
		}
		sum += value
	}
	return sum, nil
}

// keyCount returns the number of keys in database 0 of the server at addr.
func keyCount(ctx context.Context, addr string) (int64, error) {
	reply, err := client.Ask(ctx, addr, nil, []string{"DBSIZE"})
	return reply.Int, err
}

// growth returns the increase of infoSum while the function during runs.
func growth(ctx context.Context, field string, addrs []string, during func() error) (float64, error) {
	before, err := infoSum(ctx, field, addrs...)
	if err == nil {
		err = during()
	}
	if err != nil {
		return 0, err
	}
	after, err := infoSum(ctx, field, addrs...)
	return after - before, err
}

// download returns the body of a successful HTTP GET.
func download(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, errors.New(url + ": " + response.Status)
	}
	return io.ReadAll(response.Body)
}
