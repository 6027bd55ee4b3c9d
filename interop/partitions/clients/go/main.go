// Publishes and consumes with go-nsq as told on standard input. client-process.ts documents the protocol.
package main

import (
	"bufio"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nsqio/go-nsq"
)

func hasFlag(name string) bool {
	return slices.Contains(os.Args[4:], name)
}

func newConfig() *nsq.Config {
	config := nsq.NewConfig()
	if hasFlag("--login") {
		secret, err := os.ReadFile("app/secret")
		must(err)
		config.TlsV1, config.AuthSecret = true, string(secret)
		must(config.Set("tls_root_ca_file", "app/ca.pem"))
	}
	if hasFlag("--defaults") {
		return config
	}
	config.HeartbeatInterval = 10 * time.Second
	config.ReadTimeout = 20 * time.Second
	config.LookupdPollInterval = time.Second
	config.MaxInFlight = 200
	config.MaxAttempts = 0
	return config
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// consume returns the unfinished messages by token.
func consume(topic, channel, source string) *sync.Map {
	var inFlight sync.Map
	var count atomic.Int64
	config := newConfig()
	consumer, err := nsq.NewConsumer(topic, channel, config)
	must(err)
	if hasFlag("--login") {
		transport := &http.Transport{TLSClientConfig: config.TlsConfig}
		consumer.SetLookupdHttpClient(&http.Client{Transport: transport, Timeout: 10 * time.Second})
	}
	consumer.AddHandler(nsq.HandlerFunc(func(message *nsq.Message) error {
		message.DisableAutoResponse()
		token := fmt.Sprint(count.Add(1))
		inFlight.Store(token, message)
		fmt.Printf("message %s %s %s %s\n", token, message.NSQDAddress, message.ID[:], message.Body)
		return nil
	}))
	if hasFlag("--nsqd") {
		must(consumer.ConnectToNSQD(source))
	} else {
		must(consumer.ConnectToNSQLookupds(strings.Split(source, ",")))
	}
	return &inFlight
}

func publish(producer *nsq.Producer, topic, token, body string) {
	if err := producer.Publish(topic, []byte(body)); err != nil {
		fmt.Printf("failed %s %q\n", token, err)
	} else {
		fmt.Printf("ok %s\n", token)
	}
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelWarn) // go-nsq logs with slog
	topic, channel, source := os.Args[1], os.Args[2], os.Args[3]
	inFlight := consume(topic, channel, source)
	producers := map[string]*nsq.Producer{}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Split(lines.Text(), " ")
		if words[0] == "finish" {
			message, _ := inFlight.LoadAndDelete(words[1])
			go message.(*nsq.Message).Finish()
			continue
		}
		if words[0] == "fail" {
			message, _ := inFlight.LoadAndDelete(words[1])
			go message.(*nsq.Message).Requeue(-1)
			continue
		}
		token, address, body := words[1], words[2], words[3]
		if producers[address] == nil {
			producer, err := nsq.NewProducer(address, newConfig())
			must(err)
			producers[address] = producer
		}
		go publish(producers[address], topic, token, body)
	}
}
