// An application of NSQ: it publishes the invoices of six customers, and consumes them through nsqlookupd. It prints
//
//	published <customer> <number> <milliseconds that the publish has waited>
//	received <customer> <number> <message id>
//
// It stops publishing at the end of its standard input.
package main

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nsqio/go-nsq"
)

type invoice struct {
	ID       string `json:"id"`
	Customer int    `json:"customer"`
	Number   int    `json:"number"`
}

var stopping atomic.Bool

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// publish turns to the next node after an error, and sends every tenth invoice to a second node too.
func publish(customer int, nodes []string) {
	config := nsq.NewConfig()
	config.HeartbeatInterval, config.ReadTimeout = 2*time.Second, 5*time.Second
	var producers []*nsq.Producer
	for _, node := range nodes {
		producer, err := nsq.NewProducer(node, config)
		must(err)
		producer.SetLoggerLevel(nsq.LogLevelMax)
		producers = append(producers, producer)
	}
	send := func(body []byte, first int) {
		for i := first; producers[i%len(nodes)].Publish("invoices", body) != nil; i++ {
			time.Sleep(20 * time.Millisecond)
		}
	}
	for number := 0; !stopping.Load(); number++ {
		body, _ := json.Marshal(invoice{fmt.Sprint(customer, "-", number), customer, number})
		start := time.Now()
		send(body, customer)
		fmt.Println("published", customer, number, time.Since(start).Milliseconds())
		if number%10 == 0 {
			send(body, customer+1)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func main() {
	lookupd, nodes := os.Args[1], os.Args[2:]
	config := nsq.NewConfig()
	config.LookupdPollInterval, config.MaxInFlight = 5*time.Second, 100
	consumer, err := nsq.NewConsumer("invoices", "billing", config)
	must(err)
	consumer.SetLoggerLevel(nsq.LogLevelMax)
	consumer.AddHandler(nsq.HandlerFunc(func(message *nsq.Message) error {
		var one invoice
		must(json.Unmarshal(message.Body, &one))
		fmt.Println("received", one.Customer, one.Number, string(message.ID[:]))
		return nil
	}))
	must(consumer.ConnectToNSQLookupd(lookupd))

	var publishers sync.WaitGroup
	for customer := 0; customer < 6; customer++ {
		publishers.Add(1)
		go func(customer int) {
			defer publishers.Done()
			publish(customer, nodes)
		}(customer)
	}
	io.Copy(io.Discard, os.Stdin)
	stopping.Store(true)
	publishers.Wait()
	fmt.Println("done")
	select {}
}
