// A go-nsq consumer of orders/billing with MaxInFlight 50 and otherwise default options.
// It prints each body, or with "crash" finishes nothing and exits after half a second.
//
//	worker <nsqd TCP address> work|crash
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/nsqio/go-nsq"
)

func main() {
	config := nsq.NewConfig()
	config.MaxInFlight = 50
	consumer, err := nsq.NewConsumer("orders", "billing", config)
	if err != nil {
		log.Fatal(err)
	}
	consumer.AddHandler(nsq.HandlerFunc(func(message *nsq.Message) error {
		if os.Args[2] == "crash" {
			select {}
		}
		fmt.Println(string(message.Body))
		return nil
	}))
	if err := consumer.ConnectToNSQD(os.Args[1]); err != nil {
		log.Fatal(err)
	}
	if os.Args[2] == "crash" {
		time.Sleep(500 * time.Millisecond)
		os.Exit(3)
	}
	<-consumer.StopChan
}
