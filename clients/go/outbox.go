package tsq

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"
)

// outboxRow casts each parameter from text, since some drivers would encode JSON a second time.
const outboxRow = `($%d::text, $%d::text, nullif($%d::text, ''), $%d::text, $%d::text::json, clock_timestamp() + $%d::float8 * interval '1 ms')`

// cancellation is the body of a row that cancels a job. A queue's topic never delivers it.
const cancellation = "a cancellation, on a topic without track_ids"

var tableName = regexp.MustCompile(`^([a-z_][a-z\d_]{0,62}\.)?[a-z_][a-z\d_]{0,55}$`)

// AddTx adds a job if a PostgreSQL transaction commits. The options may be nil.
//
// It inserts a row into the outbox, which "tsq outbox relay" publishes. Until then only
// [Queue.FindTx] and [Queue.CancelTx] see the job. It does not wait for nsqd, and declares the queue
// in the background.
func (q *Queue[T]) AddTx(ctx context.Context, tx Tx, data T, options *AddOptions) (Added, error) {
	if err := q.check(ctx); err != nil {
		return Added{}, err
	}
	q.client.warnIfForwarded(ctx, q.topic, options)
	job, err := encodeJob(q.client, data, orZero(options))
	if err != nil {
		return Added{}, err
	}
	err = q.insertTraced(ctx, tx, []*outgoing{job})
	q.warnIfOwnID(ctx, job)
	return job.result(), err
}

// AddBulkTx is like [Queue.AddTx], for many jobs.
func (q *Queue[T]) AddBulkTx(ctx context.Context, tx Tx, jobs []NewJob[T]) ([]Added, error) {
	if err := q.check(ctx); err != nil {
		return nil, err
	}
	all, err := q.encodeJobs(ctx, jobs)
	if err != nil {
		return nil, err
	}
	err = q.insertTraced(ctx, tx, all)
	q.warnIfOwnID(ctx, all...)
	return resultsOf(all), err
}

// CancelTx cancels a job, in the outbox or in nsqd, if a PostgreSQL transaction commits. A job that
// has started by the time the relay applies that goes on.
func (q *Queue[T]) CancelTx(ctx context.Context, tx Tx, id string) error {
	if err := q.checkByID(ctx, id); err != nil {
		return err
	}
	tx, err := q.checkOutbox(tx)
	if err = cmp.Or(err, refusePool(tx)); err != nil {
		return err
	}
	q.declareInBackground(nil)
	statement := q.insertOf(fmt.Sprintf(outboxRow, 1, 2, 3, 4, 5, 6))
	headers := Headers{"##cancel": randomID()}
	return q.outbox().write(ctx, tx, statement, q.topic, cancellation, "", id, headers.encode(), nil)
}

// checkOutbox returns the transaction to use. It checks the queue's name too, since nsqd sees a row
// only after its transaction has committed.
func (q *Queue[T]) checkOutbox(tx Tx) (Tx, error) { return q.outbox().check(tx, "queue") }

// An outbox is a table, as one topic uses it.
type outbox struct {
	client       *Client
	table, topic string
}

func (q *Queue[T]) outbox() outbox { return outbox{q.client, q.outboxTable, q.topic} }

func (o outbox) check(tx Tx, kind string) (Tx, error) {
	if tx = withoutBun(tx); tx == nil {
		return nil, errNoTransaction
	}
	if !tableName.MatchString(o.table) {
		return nil, fmt.Errorf("tsq: OutboxTable must be name or schema.name in lower case, but is %q", o.table)
	}
	if len(o.topic) > 64 || !validName.MatchString(o.topic) {
		return nil, fmt.Errorf("tsq: the %s cannot be named %q: %s%s", kind, o.topic, nameRule, topicAdvice(o.topic))
	}
	return tx, nil
}

func (q *Queue[T]) quotedTable() string { return q.outbox().quotedTable() }

func (o outbox) quotedTable() string {
	return `"` + strings.Replace(o.table, ".", `"."`, 1) + `"`
}

func (q *Queue[T]) insertOf(rows ...string) string {
	return "INSERT INTO " + q.quotedTable() + " (topic, body, key, id, headers, deliver_at) VALUES " + strings.Join(rows, ", ")
}

// undefinedTable is PostgreSQL's code for a missing table.
const undefinedTable = "42P01"

func (o outbox) write(ctx context.Context, tx Tx, statement string, args ...any) error {
	if isConnection(tx) {
		o.client.warnOnce("a connection was passed as Tx, so unless it has run BEGIN, a rollback does not undo the call; pass the transaction from Begin", "topic", o.topic)
	}
	if _, err := tx.ExecContext(ctx, statement, args...); err != nil {
		advice := ""
		if state := (interface{ SQLState() string })(nil); errors.As(err, &state) && state.SQLState() == undefinedTable {
			advice = "; run tsq outbox create, and pass its --table as the option OutboxTable"
		}
		return fmt.Errorf("tsq: cannot write to the outbox %s: %w%s", o.table, err, advice)
	}
	return nil
}

// insertEvents writes rows without a token, by which the relay would take them for jobs.
func (c *Client) insertEvents(ctx context.Context, tx Tx, topic string, events []*outgoing) error {
	o := outbox{c, c.outboxTable, topic}
	tx, err := o.check(tx, "topic")
	err = cmp.Or(err, refusePool(tx))
	for _, m := range events {
		err = cmp.Or(err, checkLength("ID", m.id), checkLength("Key", m.key))
		if err == nil && len(m.body) == 0 {
			err = errors.New("tsq: " + causeOfCode["MSG_EMPTY"])
		}
	}
	if err == nil {
		err = c.checkRowSizes(ctx, events)
	}
	for rest := events; len(rest) > 0 && err == nil; {
		count := batchLength(rest)
		var rows []string
		var args []any
		for _, m := range rest[:count] {
			var text, binary, delayMs any = string(m.body), nil, nil
			// PostgreSQL's text cannot hold a zero byte.
			if !utf8.Valid(m.body) || bytes.IndexByte(m.body, 0) >= 0 {
				text, binary = nil, hex.EncodeToString(m.body)
			}
			if delay := m.delay(); delay > 0 {
				delayMs = float64(delay) / float64(time.Millisecond)
			}
			n := len(args)
			rows = append(rows, fmt.Sprintf(strings.TrimSuffix(outboxRow, ")")+", decode($%d::text, 'hex'))", n+1, n+2, n+3, n+4, n+5, n+6, n+7))
			args = append(args, topic, text, m.key, m.id, m.headers.encode(), delayMs, binary)
		}
		err = o.write(ctx, tx, "INSERT INTO "+o.quotedTable()+" (topic, body, key, id, headers, deliver_at, body_bytes) VALUES "+strings.Join(rows, ", "), args...)
		rest = rest[count:]
	}
	if err == nil {
		for _, m := range events {
			m.status = StatusOutbox
		}
	}
	return err
}

func (q *Queue[T]) insertTraced(ctx context.Context, tx Tx, jobs []*outgoing) error {
	return q.client.traceSend(ctx, q.topic, jobs, func(ctx context.Context) error { return q.insert(ctx, tx, jobs) })
}

func (q *Queue[T]) insert(ctx context.Context, tx Tx, jobs []*outgoing) error {
	tx, err := q.checkOutbox(tx)
	err = cmp.Or(err, refusePool(tx))
	for _, job := range jobs {
		err = cmp.Or(err, checkLength("ID", job.id), checkLength("Key", job.key), q.packForOutbox(job))
	}
	if err != nil {
		return err
	}
	if err := q.client.checkRowSizes(ctx, jobs); err != nil {
		return err
	}
	if err := q.checkKeysInTx(ctx, jobs); err != nil {
		return err
	}
	q.declareInBackground(settingsFor(jobs...))
	for rest := jobs; len(rest) > 0; {
		count := batchLength(rest)
		statement, args := q.insertStatement(rest[:count])
		if err := q.outbox().write(ctx, tx, statement, args...); err != nil {
			return err
		}
		rest = rest[count:]
	}
	for _, job := range jobs {
		job.status = StatusOutbox
		q.outboxIDs.add(job.id, maxOutboxIDs)
	}
	return nil
}

func (q *Queue[T]) insertStatement(jobs []*outgoing) (statement string, args []any) {
	var rows []string
	// With a token, a relay that publishes a row again repeats nothing.
	addRow := func(job *outgoing, headers Headers, directive string, delayMs any) {
		headers[directive] = randomID()
		n := len(args)
		rows = append(rows, fmt.Sprintf(outboxRow, n+1, n+2, n+3, n+4, n+5, n+6))
		args = append(args, q.topic, string(job.body), job.key, job.id, headers.encode(), delayMs)
	}
	for _, job := range jobs {
		var delayMs any
		if delay := job.delay(); delay > 0 {
			delayMs = float64(delay) / float64(time.Millisecond)
		}
		if job.replace == "" {
			addRow(job, job.headers, "##once", delayMs)
			continue
		}
		// A row that is due beyond nsqd's limit waits in the outbox. The job that it replaces must
		// not run meanwhile.
		if delayMs != nil {
			addRow(job, Headers{}, "##cancel", nil)
		}
		if job.replace == ReplaceAfterRun {
			job.headers["##after"] = "true"
		}
		addRow(job, job.headers, "##replace", delayMs)
	}
	return q.insertOf(rows...), args
}

// declareInBackground has one declaration under way at most, for each list of settings. One that
// is in effect sends nothing, and one that fails is repeated by the next add.
func (q *Queue[T]) declareInBackground(settings []string) {
	key := strings.Join(settings, ",")
	if _, isUnderWay := q.declaring.LoadOrStore(key, true); isUnderWay {
		return
	}
	go func() {
		defer q.declaring.Delete(key)
		if err := q.declareWith(context.Background(), settings); err != nil {
			q.client.log.Warn("tsq: cannot declare the queue", "topic", q.topic, "error", err)
		}
	}()
}
