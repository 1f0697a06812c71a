package foxtailtest_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/resp/client"
)

func Example() {
	t := &exampleT{} // In a test, use the *testing.T.
	defer t.end()

	srv := foxtailtest.Start(t)
	ctx := context.Background()
	db, err := client.Dial(ctx, srv.Addrs(), client.Options{})
	if err != nil {
		t.Fatalf("connect: %v", err)
	}
	defer db.Close()

	if _, err := db.Do(ctx, "SET", "session", "open", "EX", 3600); err != nil {
		t.Fatalf("SET: %v", err)
	}
	srv.FastForward(2 * time.Hour)

	reply, err := db.Do(ctx, "EXISTS", "session")
	fmt.Println(reply.Int, err)
	// Output: 0 <nil>
}

// exampleT implements foxtailtest.T, because an example has no *testing.T.
type exampleT struct{ cleanups []func() }

func (*exampleT) Helper()                           {}
func (*exampleT) Failed() bool                      { return false }
func (*exampleT) Logf(format string, args ...any)   { log.Printf(format, args...) }
func (*exampleT) Errorf(format string, args ...any) { log.Panicf(format, args...) }
func (*exampleT) Fatalf(format string, args ...any) { log.Panicf(format, args...) }
func (t *exampleT) Cleanup(cleanup func())          { t.cleanups = append(t.cleanups, cleanup) }

func (t *exampleT) end() {
	for _, cleanup := range slices.Backward(t.cleanups) {
		cleanup()
	}
}
