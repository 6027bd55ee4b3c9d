package tsq_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

type Mail struct {
	To string `json:"to"`
}

func ExampleQueue_Work() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := tsq.NewClient(tsq.Config{URLs: []string{"http://127.0.0.1:4151"}})
	if err != nil {
		log.Fatal(err)
	}
	send := func(ctx context.Context, job *tsq.Job[Mail]) error {
		if job.Data.To == "" {
			return tsq.Reject(errors.New("no address"))
		}
		log.Println("mail to", job.Data.To)
		return nil
	}
	options := &tsq.WorkOptions{Concurrency: 10, ShutdownTimeout: 25 * time.Second}
	if err := tsq.NewQueue[Mail](client, "mail", nil).Work(ctx, send, options); err != nil {
		log.Fatal(err)
	}
}

func ExampleQueue_Add() {
	ctx := context.Background()
	mail := tsq.NewQueue[Mail](tsqtest.NewServer().Client(), "mail", nil)
	for _, options := range []*tsq.AddOptions{
		{ID: "trial-17", Delay: time.Hour},
		{ID: "trial-17"},
		{ID: "trial-17", Delay: 2 * time.Hour, Replace: tsq.ReplaceWaiting},
	} {
		added, err := mail.Add(ctx, Mail{To: "ann@example.com"}, options)
		fmt.Println(added.Status, err)
	}
	job, err := mail.Find(ctx, "trial-17")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(job.State, time.Until(job.Due).Round(time.Hour))
	fmt.Println(mail.Cancel(ctx, "trial-17"))
	// Output:
	// added <nil>
	// duplicate <nil>
	// replaced <nil>
	// delayed 2h0m0s
	// true <nil>
}

func ExampleQueue_Update() {
	ctx := context.Background()
	mail := tsq.NewQueue[Mail](tsqtest.NewServer().Client(), "mail", nil)
	if _, err := mail.Add(ctx, Mail{To: "ann@example.com"}, &tsq.AddOptions{ID: "trial-17", Delay: time.Hour}); err != nil {
		log.Fatal(err)
	}
	fmt.Println(mail.Update(ctx, "trial-17", tsq.Changes[Mail]{Data: &Mail{To: "ann@example.org"}}))
	fmt.Println(mail.Promote(ctx, "trial-17"))
	fmt.Println(mail.Promote(ctx, "trial-17"))
	// Output:
	// updated <nil>
	// promoted <nil>
	// waiting <nil>
}

func ExampleQueue_List() {
	ctx := context.Background()
	mail := tsq.NewQueue[Mail](tsqtest.NewServer().Client(), "mail", nil)
	if _, err := mail.AddBulk(ctx, []tsq.NewJob[Mail]{{Data: Mail{To: "ann"}}, {Data: Mail{To: "bob"}}, {Data: Mail{To: "cy"}}}); err != nil {
		log.Fatal(err)
	}
	options := &tsq.ListOptions{State: tsq.Waiting, Limit: 2}
	for {
		page, err := mail.List(ctx, options)
		if err != nil {
			log.Fatal(err)
		}
		for _, job := range page.Jobs {
			fmt.Println(job.Data.To)
		}
		if options.After = page.Next; page.Next == "" {
			break
		}
	}
	// Output:
	// ann
	// bob
	// cy
}

func ExampleQueue_WorkByName() {
	ctx, server := context.Background(), tsqtest.NewServer()
	shop := tsq.NewQueue[any](server.Client(), "shop", nil)
	_, err := shop.AddBulk(ctx, []tsq.NewJob[any]{
		{Data: Mail{To: "ann@example.com"}, Options: tsq.AddOptions{Name: "receipt", Delay: time.Hour}},
		{Data: 500, Options: tsq.AddOptions{Name: "charge", Priority: -1}},
	})
	if err != nil {
		log.Fatal(err)
	}
	handlers := tsq.Handlers{
		"charge": tsq.Handle(func(_ context.Context, job *tsq.Job[int]) error {
			fmt.Println("charging", job.Data)
			return nil
		}),
		"receipt": tsq.Handle(func(_ context.Context, job *tsq.Job[Mail]) error {
			fmt.Println("mail to", job.Data.To)
			return nil
		}),
	}
	server.Advance(time.Hour)
	fmt.Println(server.Drain(ctx, "shop", func(ctx context.Context) error { return shop.WorkByName(ctx, handlers, nil) }))
	// Output:
	// charging 500
	// mail to ann@example.com
	// <nil>
}

func ExampleQueue_AddTx() {
	var db *sql.DB
	var mail *tsq.Queue[Mail]
	ctx := context.Background()
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer tx.Rollback()
	if _, err := mail.AddTx(ctx, tx, Mail{To: "ann@example.com"}, nil); err != nil {
		log.Fatal(err)
	}
	if err := tx.Commit(); err != nil {
		log.Fatal(err)
	}
}

func ExampleSchedule() {
	var client *tsq.Client
	reports := tsq.NewQueue[string](client, "reports", &tsq.QueueOptions{
		Schedules: map[string]tsq.Schedule{"nightly": {Cron: "0 2 * * *", Zone: "Europe/Berlin", Data: "{{due}}"}},
		Settings:  tsq.Settings{"max_run_time": time.Hour},
	})
	if err := reports.Declare(context.Background()); err != nil {
		log.Fatal(err)
	}
}
