// Go's side of features.test.ts: program <feature> <url or file> <topic>
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/propagation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqotel"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

type counted struct {
	N int `json:"n"`
}

type (
	event  = tsq.Event[counted]
	object = map[string]any
)

var (
	feature, url, name = os.Args[1], os.Args[2], os.Args[3]
	ctx                = context.Background()
)

func say(value any) { fmt.Printf("= %s\n", must(json.Marshal(value))) }

func reach(condition func() bool) {
	for !condition() {
		time.Sleep(10 * time.Millisecond)
	}
}

func newTopic() *tsq.Topic[counted] {
	return tsq.NewTopic[counted](must(tsq.NewClient(tsq.Config{URLs: []string{url}, Lease: 2 * time.Second})), name)
}

func from(source string) *tsq.PublishOptions {
	return &tsq.PublishOptions{Headers: tsq.Headers{"source": source}}
}

func events(count int) (all []tsq.NewEvent[counted]) {
	for n := range count {
		all = append(all, tsq.NewEvent[counted]{Data: counted{n}, Options: *from("a")})
	}
	return all
}

func publish() {
	topic := newTopic()
	must(topic.PublishBulk(ctx, events(200)))
	say([]bool{must(topic.Publish(ctx, counted{0}, from("a"))).Duplicate, must(topic.Publish(ctx, counted{0}, from("b"))).Duplicate})
}

type printer struct{}

func (printer) ExecContext(_ context.Context, text string, values ...any) (sql.Result, error) {
	say(object{"text": text, "values": values})
	return nil, nil
}

func tracedClient() (*tsq.Client, *tracetest.SpanRecorder) {
	recorder := tracetest.NewSpanRecorder()
	otel.SetTracerProvider(sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)))
	otel.SetTextMapPropagator(propagation.TraceContext{})
	return must(tsq.NewClient(tsq.Config{URLs: []string{url}, Tracing: tsqotel.Tracing{}})), recorder
}

func transaction() {
	options := from("shop")
	options.ID, options.Key = "e1", "k"
	client, recorder := tracedClient()
	must(tsq.NewTopic[counted](client, name).PublishTx(ctx, printer{}, counted{1}, options))
	span := recorder.Ended()[0]
	say(object{"name": span.Name(), "id": span.SpanContext().SpanID().String()})
}

func batches() {
	save := func(_ context.Context, batch []*event) error {
		if slices.ContainsFunc(batch, func(e *event) bool { return e.Data.N == 4 }) {
			return errors.New("four")
		}
		refused := tsq.BatchErrors{}
		for i, e := range batch {
			if e.Data.N == 7 {
				refused[i] = tsq.Reject(errors.New("seven"))
			} else {
				say(object{"n": e.Data.N, "size": len(batch)})
			}
		}
		return refused
	}
	must(0, newTopic().BatchConsumer("c", save, &tsq.BatchOptions{Size: 10, Wait: 200 * time.Millisecond}).Run(ctx))
}

func control() {
	var count atomic.Int32
	hasAll := func() bool { return count.Load() == 4 }
	topic := newTopic()
	consumer := topic.Consumer("c", func(_ context.Context, e *event) error {
		if count.Add(1) == 1 {
			say(object{"topic": e.Topic, "channel": e.Channel, "ms": e.Published.UnixMilli()})
		} else {
			reach(hasAll)
		}
		return nil
	}, &tsq.ConsumeOptions{From: "beginning"})
	go func() { must(0, consumer.Run(ctx)) }()
	reach(func() bool { return count.Load() == 1 && consumer.Connected() })
	consumer.Pause()
	must(topic.PublishBulk(ctx, events(3)))
	time.Sleep(300 * time.Millisecond)
	say(count.Load())
	must(0, consumer.SetConcurrency(3))
	consumer.Resume()
	reach(hasAll)
	consumer.Pause()
	say(count.Load() - 1)
	reach(func() bool { return !consumer.Connected() })
	say("disconnected")
}

func tracing() {
	client, recorder := tracedClient()
	single, batch := tsq.NewTopic[counted](client, name), tsq.NewTopic[counted](client, name+"-batch")
	queue := tsq.NewQueue[int](client, name+"-jobs", nil)
	for _, topic := range []*tsq.Topic[counted]{single, batch, batch} {
		must(topic.Publish(ctx, counted{1}, nil))
	}
	must(queue.Add(ctx, 1, nil))
	go single.Consumer("c", func(context.Context, *event) error { return tsq.Reject(errors.New("no")) }, nil).Run(ctx)
	go batch.BatchConsumer("c", func(context.Context, []*event) error { return nil }, &tsq.BatchOptions{Size: 2, Wait: 20 * time.Second}).Run(ctx)
	go queue.Work(ctx, func(context.Context, *tsq.Job[int]) error { return nil }, nil)
	reach(func() bool { return len(recorder.Ended()) == 7 })
	names := map[trace.SpanID]string{}
	for _, span := range recorder.Ended() {
		names[span.SpanContext().SpanID()] = span.Name()
		attributes, links := object{}, []string{}
		for _, one := range span.Attributes() {
			attributes[string(one.Key)] = one.Value.AsInterface()
		}
		for _, link := range span.Links() {
			links = append(links, names[link.SpanContext.SpanID()])
		}
		say(object{"name": span.Name(), "attributes": attributes, "links": links})
	}
}

// A test has what StartBroker needs of "go test".
type test struct {
	testing.TB
	cleanUp func()
}

func (*test) Helper()                           {}
func (*test) TempDir() string                   { return must(os.MkdirTemp(filepath.Dir(url), "go-")) }
func (t *test) Cleanup(f func())                { t.cleanUp = f }
func (*test) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }

func double() {
	var seen []int
	t := &test{}
	broker := tsqtest.StartBroker(t, url)
	topic := tsq.NewTopic[counted](broker.Client(), name)
	must(topic.PublishBulk(ctx, events(4)))
	consumer := topic.Consumer("c", func(_ context.Context, e *event) error { seen = append(seen, e.Data.N); return nil }, nil)
	err := broker.Drain(ctx, name, "c", consumer.Run)
	if typo := broker.Drain(ctx, name, "d", consumer.Run); !strings.Contains(fmt.Sprint(typo), "has no channel d") {
		err = fmt.Errorf("a missing channel gives %v", typo)
	}
	t.cleanUp()
	say(must(seen, err))
}

func main() {
	map[string]func(){
		"publish": publish, "transaction": transaction, "batches": batches, "control": control, "tracing": tracing, "double": double,
	}[feature]()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
