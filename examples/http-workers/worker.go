package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

type Mail struct {
	To string `json:"to"`
}

func sendMail(ctx context.Context, job *tsq.Job[Mail]) error {
	log.Println("mail to", job.Data.To)
	return nil // an error is retried
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := tsq.NewClient(tsq.Config{URLs: []string{"http://127.0.0.1:4151"}})
	if err != nil {
		log.Fatal(err)
	}
	mail := tsq.NewQueue[Mail](client, "mail", nil)
	options := &tsq.WorkOptions{Concurrency: 10, ShutdownTimeout: 25 * time.Second}
	if err := mail.Work(ctx, sendMail, options); err != nil {
		log.Fatal(err)
	}
}
