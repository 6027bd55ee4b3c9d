// Uses the Go library as the scenarios ask. ../driver.ts describes the protocol.
package main

import (
	"context"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

type object = map[string]any

var config struct {
	tsq.QueueOptions
	URLs                         []string
	Topic, Secret, CA, Cert, Key string
	LeaseMs, TimeoutMs           time.Duration
	Concurrency                  int
}

type testJob struct {
	To, Error, Reject, Panic string
	Ms, BlockMs, PostponeMs  time.Duration
}

type command struct {
	tsq.AddOptions
	Call, Hex, Channel string
	Data               any
	Settings           tsq.Settings
	DelayMs            time.Duration
	AtMs               int64
}

func say(event, subject string, details object) {
	details["atMs"] = time.Now().UnixMilli()
	text, err := json.Marshal(details)
	check(err)
	fmt.Println(event, "go", subject, string(text))
}

func runJob(ctx context.Context, job *tsq.Job[testJob]) error {
	data := job.Data
	say("begin", data.To, object{"id": job.ID, "key": job.Key, "name": job.Name, "attempts": job.Attempts})
	time.Sleep(data.BlockMs * time.Millisecond)
	select {
	case <-time.After(data.Ms * time.Millisecond):
	case <-ctx.Done():
		if context.Cause(ctx) == tsq.ErrLeaseLost {
			say("lost", data.To, object{})
		}
		return nil
	}
	say("end", data.To, object{})
	switch {
	case data.Error != "":
		return errors.New(data.Error)
	case data.Reject != "":
		return fmt.Errorf("wrapped: %w", tsq.Reject(errors.New(data.Reject)))
	case data.Panic != "":
		panic(data.Panic)
	case data.PostponeMs > 0:
		return tsq.Postpone(data.PostponeMs * time.Millisecond)
	}
	return nil
}

func show(_ context.Context, m *tsq.Message) error {
	say("message", hex.EncodeToString(m.Body), object{"id": m.ID, "key": m.Key, "headers": m.Headers})
	return nil
}

func perform(ctx context.Context, client *tsq.Client, queue *tsq.Queue[any], c command) (any, error) {
	c.Delay = c.DelayMs * time.Millisecond
	if c.AtMs != 0 {
		c.At = time.UnixMilli(c.AtMs)
	}
	switch c.Call {
	case "add":
		added, err := queue.Add(ctx, c.Data, &c.AddOptions)
		return object{"id": added.ID, "duplicate": added.Duplicate}, err
	case "cancel":
		return queue.Cancel(ctx, c.ID)
	case "declare":
		return nil, client.Declare(ctx, config.Topic, c.Channel, c.Settings)
	case "publish":
		body, err := hex.DecodeString(c.Hex)
		check(err)
		return nil, client.Publish(ctx, config.Topic, body, &c.AddOptions)
	}
	job, err := queue.Find(ctx, c.ID)
	if errors.Is(err, tsq.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	return object{
		"state": job.State, "completed": job.Completed, "data": job.Data, "name": job.Name,
		"key": job.Key, "attempts": job.Attempts, "due": job.Due.UnixMilli(), "error": job.Error,
	}, nil
}

func serve(ctx context.Context, client *tsq.Client) {
	queue := tsq.NewQueue[any](client, config.Topic, &config.QueueOptions)
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var c command
		check(input.Decode(&c))
		value, err := perform(ctx, client, queue, c)
		reply := object{"value": value}
		if e := (*tsq.Error)(nil); errors.As(err, &e) {
			reply = object{"code": e.Code, "isUnavailable": errors.Is(err, tsq.ErrUnavailable), "message": e.Error()}
		} else {
			check(err)
		}
		check(json.NewEncoder(os.Stdout).Encode(reply))
	}
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	check(json.Unmarshal([]byte(os.Args[1]), &config))
	connection := tsq.Config{
		URLs: config.URLs, Secret: config.Secret, CAFile: config.CA,
		Lease: config.LeaseMs * time.Millisecond, Timeout: config.TimeoutMs * time.Millisecond,
	}
	if config.Cert != "" {
		certificate, err := tls.LoadX509KeyPair(config.Cert, config.Key)
		check(err)
		connection.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	}
	client, err := tsq.NewClient(connection)
	check(err)
	defer client.Close()
	switch {
	case config.Channel != "":
		check(client.Consume(ctx, config.Topic, config.Channel, show, nil))
	case config.Concurrency != 0:
		queue := tsq.NewQueue[testJob](client, config.Topic, &config.QueueOptions)
		check(queue.Work(ctx, runJob, &tsq.WorkOptions{Concurrency: config.Concurrency}))
	default:
		serve(ctx, client)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
