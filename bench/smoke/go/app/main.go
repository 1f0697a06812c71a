// Command app is the application of go-redis in the fault trials. See ../../faults.py for the protocol.
//
//	app sender|receiver
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const name = "go-redis" // of the list and the channel

func main() {
	client := connect()
	if os.Args[1] == "sender" {
		keepSending(client)
	}
	for message := range client.Subscribe(context.Background(), name).Channel() {
		fmt.Println("@got", message.Payload)
	}
}

func connect() *redis.Client {
	var sentinels []string
	for host := range strings.FieldsSeq(os.Getenv("SMOKE_SENTINELS")) {
		sentinels = append(sentinels, host+":26379")
	}
	if sentinels != nil {
		return redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
	}
	return redis.NewClient(&redis.Options{Addr: os.Getenv("SMOKE_HOST") + ":6379"})
}

func keepSending(client *redis.Client) {
	interval, err := time.ParseDuration(os.Getenv("SMOKE_INTERVAL") + "s")
	if err != nil {
		log.Fatal(err)
	}
	for {
		time.Sleep(interval)
		number := time.Now().UnixMilli()
		err := client.RPush(context.Background(), name, number).Err()
		if err == nil {
			err = client.Publish(context.Background(), name, number).Err()
		}
		if err != nil {
			fmt.Println("@failed", number, err)
			continue
		}
		fmt.Println("@sent", number)
	}
}
