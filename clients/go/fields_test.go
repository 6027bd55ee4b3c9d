package tsq_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"

	tsq "tsq.invalid/tsq.git/clients/go"
)

type shop struct{ Shop string }

type order struct {
	shop
	UserID int
	Total  int `json:"total_cents,omitempty"`
	Lines  []struct{ UnitPrice *int }
}

// handleAs returns the error of a job with this body, whose handler takes a T and succeeds.
func handleAs[T any](body string) error {
	return tsq.Handle(func(context.Context, *tsq.Job[T]) error { return nil })(background, &tsq.Message{Body: []byte(body)})
}

func TestJobWhoseKeysNoFieldTakesFails(t *testing.T) {
	for body, want := range map[string]string{
		`{"user_id":5}`:                           "UserID stays empty",
		`{"shop":"a","userId":1,"totalCents":5}`:  "total_cents stays empty",
		`{"userId":1,"lines":[{"unit_price":2}]}`: "UnitPrice stays empty",
		`{"b":1,"a":1}`:                           "none of the keys a, b",
	} {
		says(t, handleAs[order](body), want)
		says(t, handleAs[*order](body), want)
	}
	says(t, handleAs[[]order](`[{"userId":1},{"user_id":5}]`), "UserID stays empty")
	for _, body := range []string{`{"userid":0,"user_id":1}`, `{}`, `null`, `{"shop":"","extra":1}`, `{"total_cents":0}`} {
		errs := errors.Join(handleAs[order](body), handleAs[*order](body), handleAs[struct{}](body),
			handleAs[map[string]any](body), handleAs[json.RawMessage](body), handleAs[any](body))
		equal(t, errs, nil)
	}
}

func TestFoundJobAndResultMustFitTheirFields(t *testing.T) {
	s := newStage(t, nil)
	options := &tsq.QueueOptions{KeepResults: true}
	loose := tsq.NewQueue[map[string]int](s.client, "orders", options)
	added := must(loose.Add(background, map[string]int{"user_id": 5}, nil))
	typed := tsq.NewQueue[order](s.client, "orders", options)
	equal(t, must(typed.Find(background, added.ID)).Data, nil)

	echo := func(_ context.Context, job *tsq.Job[map[string]int]) (map[string]int, error) { return job.Data, nil }
	work := func(ctx context.Context) error { return loose.Work(ctx, tsq.Returning(echo), nil) }
	equal(t, s.server.Drain(background, "orders", work), nil)
	_, err := tsq.ResultOf[order](background, loose, added.ID)
	says(t, err, "UserID stays empty")
}
