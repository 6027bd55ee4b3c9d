package tsq_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func TestDurationsInSettingsHaveAUnit(t *testing.T) {
	hour := time.Hour
	settings := tsq.Settings{"ttl": time.Minute, "dedupe_for": &hour, "retry": time.Second, "max_depth": 5}
	equal(t, string(must(json.Marshal(settings))), `{"dedupe_for":"3600000ms","max_depth":5,"retry":"1000ms..1000ms","ttl":"60000ms"}`)
}

func TestRetryOfAJob(t *testing.T) {
	s := newStage(t, nil)
	for i, c := range [][2]string{{"off", "off"}, {"0", "off"}, {"1s..2d", "1s..2d"}, {"1d1s", "86401000ms..86401000ms"}} {
		must(s.queue.Add(background, 0, &tsq.AddOptions{Retry: c[0]}))
		equal(t, s.server.Jobs("q")[i].Headers["##retry"], c[1])
	}
	equal(t, s.sent("message_retries"), 1)
}

func TestInvalidOptionsAddNothing(t *testing.T) {
	s := newStage(t, nil)
	for _, options := range []tsq.AddOptions{
		{Attempts: -1}, {Attempts: 1 << 16}, {Retry: "30"}, {Retry: "1m..1s"}, {Retry: "1ms"}, {Retry: "99999999999d"},
		{ReuseID: true}, {Replace: tsq.ReplaceWaiting}, {ID: "a", Replace: "yes"}, {Delay: time.Second, At: time.Now()},
		{Priority: 1 << 30}, {Headers: tsq.Headers{"##priority": "high"}}, {Name: "\xff"}, {Headers: tsq.Headers{"a": "\xff"}},
	} {
		_, err := s.queue.AddBulk(background, []tsq.NewJob[int]{{}, {Options: options}})
		if err == nil || !strings.Contains(err.Error(), "index 1") {
			t.Errorf("%+v: %v", options, err)
		}
	}
	equal(t, s.sent("/"), 0)
}

func TestABulkKeepsItsOrder(t *testing.T) {
	for code, singles := range map[string]int{"": 0, "NOT_FOUND": 1500, "BODY_TOO_BIG": 1500} {
		t.Run(code, func(t *testing.T) {
			s := newStage(t, nil)
			s.refuseWith(code, "/pub/batch")
			s.add(1500)
			equal(t, []int{s.sent("/pub/batch"), s.sent("/pub "), s.count(tsq.Waiting)}, []int{2, singles, 1500})
			for i, job := range s.server.Jobs("q") {
				equal(t, string(job.Body), strconv.Itoa(i))
			}
		})
	}
}

func TestAFailedBulkReturnsEveryID(t *testing.T) {
	s := newStage(t, nil)
	s.refuseWith(tsq.CodeTopicFull, "/pub ")
	results, err := s.queue.AddBulk(background, make([]tsq.NewJob[int], 1001))
	var failure *tsq.Error
	equal(t, errors.As(err, &failure) && failure.Code == tsq.CodeTopicFull, true)
	equal(t, []any{results[999].Status, results[1000].Status == "", len(results[1000].ID)}, []any{tsq.StatusAdded, true, 32})
}

func TestAFailedBulkNamesTheIndex(t *testing.T) {
	for path, want := range map[string]string{"/pub ": "job at index 1000)", "/pub/batch": "jobs at index 0 to 999)"} {
		t.Run(want, func(t *testing.T) {
			s := newStage(t, nil)
			s.refuseWith(tsq.CodeMessageTooBig, path)
			_, err := s.queue.AddBulk(background, make([]tsq.NewJob[int], 1001))
			equal(t, strings.HasSuffix(err.Error(), want), true)
		})
	}
}

func TestAKeyThatTheQueueHasNoUseForIsRefused(t *testing.T) {
	s, tx, keyed := newStage(t, nil), &pgxTx{}, tsq.AddOptions{Key: "ann"}
	_, inTx := s.queue.AddTx(background, tsq.Pgx(tx), 1, &keyed)
	_, single := s.queue.Add(background, 1, &keyed)
	_, bulk := s.queue.AddBulk(background, append(make([]tsq.NewJob[int], 1500), tsq.NewJob[int]{Options: keyed}))
	for _, err := range []error{inTx, single, bulk} {
		says(t, err, `OrderBy: "key"`)
	}
	equal(t, []int{len(s.server.Jobs("q")), len(tx.statements)}, []int{0, 0})

	// Another program gives the setting.
	equal(t, tsq.NewQueue[int](s.server.Client(), "q", &tsq.QueueOptions{Settings: tsq.Settings{"fair_by": "key"}}).Declare(background), nil)
	must(s.queue.Add(background, 1, &keyed))
	equal(t, len(s.server.Jobs("q")), 1)
}

func TestAKeyInATransactionIsWrittenIfNsqdCannotTell(t *testing.T) {
	s, tx := newStage(t, nil), &pgxTx{}
	s.refuseWith(tsq.CodeAuthFailed, "/")
	must(s.queue.AddTx(background, tsq.Pgx(tx), 1, &tsq.AddOptions{Key: "ann"}))
	equal(t, len(tx.statements), 1)
}

func TestAMessageWithAnIDIsStoredOnceUnlessTheTopicSaysOtherwise(t *testing.T) {
	s := newStage(t, nil)
	equal(t, s.client.Declare(background, "plain", "c", tsq.Settings{"dedupe_by": "off"}), nil)
	for _, topic := range []string{"t", "t", "plain", "plain"} {
		equal(t, s.client.Publish(background, topic, []byte("1"), &tsq.PublishOptions{ID: "a"}), nil)
	}
	equal(t, []int{len(s.server.Jobs("t")), len(s.server.Jobs("plain"))}, []int{1, 2})
}

func TestALargeIntegerStaysExact(t *testing.T) {
	const id = "1152921504606846977"
	type base struct{ Ref any }
	type order struct {
		base
		ID    int64
		Extra map[string]any
		Parts map[string]base
	}
	body := strings.ReplaceAll(`{"Ref":2,"ID":#,"Extra":{"id":-#,"list":[9007199254740992,0.12345678901234567,#,null]},"Parts":{"a":{"Ref":3}}}`, "#", id)
	want := order{
		base: base{2.0}, ID: 1<<60 + 1, Parts: map[string]base{"a": {3.0}},
		Extra: map[string]any{"id": json.Number("-" + id), "list": []any{float64(1 << 53), 0.12345678901234567, json.Number(id), nil}},
	}
	var got order
	handler := tsq.Handle(func(_ context.Context, job *tsq.Job[order]) error { got = job.Data; return nil })
	equal(t, handler(background, &tsq.Message{Body: []byte(body)}), nil)
	equal(t, got, want)
	says(t, handler(background, &tsq.Message{Body: []byte(body + "x")}), "cannot decode")

	queue := tsq.NewQueue[any](newStage(t, nil).client, "q", nil)
	added := must(queue.Add(background, uint64(1<<60+1), nil))
	equal[any](t, *must(queue.Find(background, added.ID)).Data, json.Number(id))
}

type pgxTx struct {
	setAside   pgxRow
	statements []string
	rows       pgxRow
}

type pgxRow string

func (row pgxRow) Scan(dest ...any) error {
	*dest[0].(*string) = string(row)
	return nil
}

func (tx *pgxTx) QueryRow(_ context.Context, query string, _ ...any) pgxRow {
	if strings.Contains(query, `_failed"`) {
		return cmp.Or(tx.setAside, "[]")
	}
	return tx.rows
}

func (tx *pgxTx) Exec(_ context.Context, statement string, _ ...any) (struct{}, error) {
	tx.statements = append(tx.statements, statement)
	return struct{}{}, nil
}

func TestAddTxNeedsNoNsqdButAValidTable(t *testing.T) {
	for table, isValid := range map[string]bool{"": true, "tsq.outbox": true, `a"b`: false} {
		t.Run(table, func(t *testing.T) {
			s, tx := newStage(t, &tsq.QueueOptions{OutboxTable: table}), &pgxTx{}
			s.refuseWith(tsq.CodeAuthFailed, "/")
			added, err := s.queue.AddTx(background, tsq.Pgx(tx), 1, nil)
			equal(t, []bool{err == nil, added.Status == tsq.StatusOutbox, len(tx.statements) == 1}, []bool{isValid, isValid, isValid})
		})
	}
}

func TestAJobFromATransactionNeedsTheCallsThatCoverTheOutbox(t *testing.T) {
	s, tx := newStage(t, &tsq.QueueOptions{KeepResults: true}), tsq.Pgx(&pgxTx{rows: "[]"})
	id := must(s.queue.AddTx(background, tx, 1, nil)).ID
	_, err := tsq.ResultOf[int](background, s.queue, id)
	says(t, err, "call ResultOfTx")
	visit := func(*tsq.FoundJob[int]) bool { return true }
	says(t, s.queue.Watch(background, id, visit), "call WatchTx")
	_, err = s.queue.CancelRunning(background, id)
	says(t, err, "call CancelTx")
	// The outbox has no row, and no relay has published one.
	_, err = tsq.ResultOfTx[int](background, s.queue, tx, id)
	equal(t, errors.Is(err, tsq.ErrNotFound), true)
	equal(t, errors.Is(s.queue.WatchTx(background, tx, id, visit), tsq.ErrNotFound), true)
}

func TestAQueueThatNamesItsOutboxWaitsWithoutItOnlyForItsOwnJobs(t *testing.T) {
	options := &tsq.QueueOptions{KeepResults: true, OutboxTable: "tsq.outbox"}
	s := newStage(t, options)
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	other, stop := tsq.NewQueue[int](s.client, "q", options), func(*tsq.FoundJob[int]) bool { return false }
	_, err := tsq.ResultOf[int](background, other, "a")
	says(t, err, "call ResultOfTx")
	says(t, other.Watch(background, "a", stop), "call WatchTx")
	equal(t, s.queue.Watch(background, "a", stop), nil)
}

func TestNoCallAnswersWithTheEarlierJobForOneThatWasSetAside(t *testing.T) {
	options := &tsq.QueueOptions{KeepResults: true, OutboxTable: "tsq.outbox"}
	s, stop := newStage(t, options), func(*tsq.FoundJob[int]) bool { return false }
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	added := must(s.queue.Find(background, "a")).Added
	setAside := func(data int, failed time.Time) tsq.Tx {
		row := fmt.Sprintf(`[{"key":null,"body":"%d","reason":"ID_TAKEN","failed":%q}]`, data, failed.Format(time.RFC3339Nano))
		return tsq.Pgx(&pgxTx{rows: "[]", setAside: pgxRow(row)})
	}
	tx := setAside(2, added.Add(-100*time.Millisecond))
	_, found := s.queue.FindTx(background, tx, "a")
	_, result := tsq.ResultOfTx[int](background, s.queue, tx, "a")
	for _, err := range []error{found, result, s.queue.WatchTx(background, tx, "a", stop)} {
		says(t, err, "set it aside")
		equal(t, errors.Is(err, tsq.ErrNotFound), true)
	}
	_, err := tsq.NewQueue[int](s.client, "q", options).Find(background, "a")
	says(t, err, "call FindTx")
	// The same job was added again, or a later one has the id.
	for _, tx := range []tsq.Tx{setAside(1, added), setAside(2, added.Add(-time.Minute))} {
		equal(t, *must(s.queue.FindTx(background, tx, "a")).Data, 1)
		equal(t, s.queue.WatchTx(background, tx, "a", stop), nil)
	}
}

func TestADirectCallIsRefusedIfItCouldOvertakeTheOutbox(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{OrderBy: "key"})
	replacing, keyed := tsq.AddOptions{ID: "a", Replace: tsq.ReplaceWaiting}, tsq.AddOptions{Key: "k"}
	must(s.queue.Add(background, 0, &tsq.AddOptions{ID: "a", Key: "k"}))
	must(s.queue.AddTx(background, tsq.Pgx(&pgxTx{}), 1, &replacing))
	named := tsq.NewQueue[int](s.client, "q", &tsq.QueueOptions{OutboxTable: "tsq.outbox"})
	for _, queue := range []*tsq.Queue[int]{s.queue, named} {
		for _, options := range []tsq.AddOptions{replacing, keyed} {
			_, err := queue.Add(background, 2, &options)
			says(t, err, "call AddTx")
			_, err = queue.AddBulk(background, []tsq.NewJob[int]{{}, {Options: options}})
			says(t, err, "call AddBulkTx")
		}
		_, err := queue.Cancel(background, "a")
		says(t, err, "call CancelTx")
		_, err = queue.Update(background, "a", tsq.Changes[int]{Data: new(2)})
		says(t, err, "call AddTx")
	}
	equal(t, len(s.server.Jobs("q")), 1)
	must(named.Add(background, 3, &tsq.AddOptions{Key: "k", Delay: time.Hour}))
	equal(t, must(named.Cancel(background, must(named.Add(background, 4, nil)).ID)), true)
}

func TestARowThatWasSetAsideForItsDueTimeHidesTheEarlierJob(t *testing.T) {
	s, first := newStage(t, &tsq.QueueOptions{KeepResults: true}), time.Now().Add(time.Hour)
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a", At: first}))
	setAside := func(due time.Time) tsq.Tx {
		row := fmt.Sprintf(`[{"body":"1","due":"%d","reason":"ID_TAKEN","failed":%q}]`, due.UnixMilli(), time.Now().Format(time.RFC3339Nano))
		return tsq.Pgx(&pgxTx{rows: "[]", setAside: pgxRow(row)})
	}
	tx := setAside(first.Add(time.Hour))
	_, err := s.queue.FindTx(background, tx, "a")
	says(t, err, "set it aside")
	says(t, s.queue.WatchTx(background, tx, "a", func(*tsq.FoundJob[int]) bool { return false }), "set it aside")
	equal(t, *must(s.queue.FindTx(background, setAside(first), "a")).Data, 1)
}

func TestAnOversizedRowIsRefusedBeforeItIsWritten(t *testing.T) {
	s, tx, large := newStage(t, nil), &pgxTx{}, strings.Repeat("x", 1<<20)
	_, err := tsq.NewQueue[string](s.client, "q", nil).AddTx(background, tsq.Pgx(tx), large, nil)
	says(t, err, tsq.CodeMessageTooBig)
	_, err = tsq.NewTopic[string](s.client, "t").PublishTx(background, tsq.Pgx(tx), large, nil)
	says(t, err, tsq.CodeMessageTooBig)
	equal(t, len(tx.statements), 0)
}

func TestFindTxPrefersTheRowThatDecides(t *testing.T) {
	s := newStage(t, nil)
	must(s.queue.Add(background, 9, &tsq.AddOptions{ID: "a"}))
	for directives, want := range map[string]string{
		"": "waiting 9", "once once": "outbox 0", "once replace": "outbox 1", "cancel once": "outbox 1", "once cancel": "",
	} {
		var rows []string
		for i, directive := range strings.Fields(directives) {
			rows = append(rows, fmt.Sprintf(`{"key":null,"due":null,"body":"%d","headers":{"##%s":"t"}}`, i, directive))
		}
		job, err := s.queue.FindTx(background, tsq.Pgx(&pgxTx{rows: pgxRow("[" + strings.Join(rows, ",") + "]")}), "a")
		if want == "" {
			equal(t, err, tsq.ErrNotFound)
		} else {
			equal(t, fmt.Sprintf("%s %d", job.State, *job.Data), want)
		}
	}
}

func TestCancelTxNeedsNoNsqdButAnID(t *testing.T) {
	s, tx := newStage(t, nil), &pgxTx{}
	s.refuseWith(tsq.CodeAuthFailed, "/")
	equal(t, s.queue.CancelTx(background, tsq.Pgx(tx), "") != nil, true)
	equal(t, s.queue.CancelTx(background, tsq.Pgx(tx), "a"), nil)
	equal(t, len(tx.statements), 1)
}

func TestTheServerInMemoryTakesConcurrentDeclarations(t *testing.T) {
	client := newStage(t, nil).server.Client()
	ended := make(chan error)
	for range 4 {
		go func() {
			var err error
			for i := 0; i < 500 && err == nil; i++ {
				err = client.Declare(background, "t", "c", tsq.Settings{"max_depth": i, "rate": "5/s"})
			}
			ended <- err
		}()
	}
	for range 4 {
		equal(t, <-ended, nil)
	}
}
