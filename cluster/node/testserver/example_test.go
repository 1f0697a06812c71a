package testserver_test

import (
	"context"
	"fmt"
	"log"

	"github.com/laurocaetano/foxtail/cluster/node/testserver"
	"github.com/laurocaetano/foxtail/resp/client"
)

func ExampleStart() {
	srv, err := testserver.Start(testserver.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer srv.Close()

	reply, err := client.Ask(context.Background(), srv.Nodes()[0].Addr(), nil, []string{"INCR", "visits"})
	fmt.Println(reply.Int, err)
	// Output: 1 <nil>
}
