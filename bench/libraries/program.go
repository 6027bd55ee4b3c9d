// One run of main.ts: program <mode> <url> <queue> <jobs> <held>. Prints jobs per second.
// A negative <held> is the number of callers that add jobs.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	tsq "tsq.invalid/tsq.git/clients/go"
)

type payload struct {
	Text string `json:"text"`
}

var (
	mode, url, name = os.Args[1], os.Args[2], os.Args[3]
	jobs, held      = must(strconv.Atoi(os.Args[4])), must(strconv.Atoi(os.Args[5]))
	warmUp          = jobs/5 + 1
	data            = payload{strings.Repeat("x", 189)}
	ctx, stop       = context.WithCancel(context.Background())
	counter         atomic.Int64
	began, ended    time.Time
)

func count() {
	switch int(counter.Add(1)) {
	case warmUp:
		began = time.Now()
	case jobs:
		ended = time.Now()
		stop()
	}
}

func withTsq() {
	queue := tsq.NewQueue[payload](must(tsq.NewClient(tsq.Config{URLs: []string{url}})), name, nil)
	handle := func(context.Context, *tsq.Job[payload]) error {
		count()
		return nil
	}
	if held > 0 {
		check(queue.Work(ctx, handle, &tsq.WorkOptions{Concurrency: held}))
	}
	addFromCallers(func() { must(queue.Add(context.Background(), data, nil)) })
}

func addFromCallers(add func()) {
	var callers sync.WaitGroup
	for range max(-held, 1) {
		callers.Go(func() {
			for ctx.Err() == nil {
				add()
				count()
			}
		})
	}
	callers.Wait()
}

func withNats() {
	connection := must(nats.Connect(url))
	stream := must(jetstream.New(connection))
	consumer := must(stream.Consumer(ctx, name, name))
	handle := func(message jetstream.Msg) {
		check(json.Unmarshal(message.Data(), &payload{}))
		check(message.Ack())
		count()
	}
	for i := 0; ctx.Err() == nil; i++ {
		switch {
		case held == 0:
			must(stream.Publish(ctx, name, must(json.Marshal(data)), jetstream.WithMsgID(strconv.Itoa(i))))
			count()
		case mode == "nats-fetch":
			for message := range must(consumer.Fetch(min(held, jobs-int(counter.Load())))).Messages() {
				handle(message)
			}
		default:
			must(consumer.Consume(handle, jetstream.PullMaxMessages(held)))
			<-ctx.Done()
		}
	}
	check(connection.Flush())
}

// withAsynq adds its own backlog.
func withAsynq() {
	redis := must(asynq.ParseRedisURI(url))
	client := asynq.NewClient(redis)
	add := func() {
		must(client.Enqueue(asynq.NewTask("count", must(json.Marshal(data))), asynq.Queue(name)))
	}
	if held <= 0 {
		addFromCallers(add)
		return
	}
	for range jobs {
		add()
	}
	server := asynq.NewServer(redis, asynq.Config{Concurrency: held, Queues: map[string]int{name: 1}})
	check(server.Start(asynq.HandlerFunc(func(_ context.Context, task *asynq.Task) error {
		defer count()
		return json.Unmarshal(task.Payload(), &payload{})
	})))
	<-ctx.Done()
	server.Shutdown()
}

func main() {
	switch mode {
	case "tsq":
		withTsq()
	case "asynq":
		withAsynq()
	default:
		withNats()
	}
	fmt.Println(float64(jobs-warmUp) / ended.Sub(began).Seconds())
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
