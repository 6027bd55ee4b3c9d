package tsq

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"time"
)

// selectRows returns an id's rows as one JSON text, which every driver can scan.
const selectRows = `SELECT coalesce(json_agg(json_build_object('key', key, 'body', body, 'headers', headers, 'due', deliver_at) ORDER BY seq), '[]')::text
FROM %s WHERE topic = $1::text AND id = $2::text`

// selectSetAside returns the latest job with an id that the relay has set aside, as a list of one or none.
const selectSetAside = `SELECT coalesce((SELECT json_build_array(json_build_object('key', key, 'body', body, 'name', headers ->> 'name', 'due', headers ->> '##due', 'reason', reason, 'failed', failed_at))
FROM %s WHERE topic = $1::text AND id = $2::text AND headers -> '##cancel' IS NULL ORDER BY seq DESC LIMIT 1), '[]')::text`

// clockSkew is how far the clock that dates a job may be ahead of the database's.
const clockSkew = time.Second

// dueTolerance is how close two due times must be for nsqd to take them for the same.
const dueTolerance = time.Minute

// A setAsideRow is a job that the relay has moved to the table of failed rows, and nsqd has never received.
type setAsideRow struct {
	Key, Body, Name, Reason string
	Due                     string // the header ##due
	Failed                  time.Time
}

// check fails unless nsqd's job is the row's own, or was added after the row was set aside.
func (r *setAsideRow) check(job *jobView) error {
	if r == nil || timeOf(job.Added).After(r.Failed.Add(clockSkew)) || r.hasContentOf(job) && !r.statesOtherTime(job) {
		return nil
	}
	return &ResultError{job.ID, ReasonNotFound, `the relay has set it aside (see "tsq outbox status"): ` + r.Reason}
}

func (r *setAsideRow) hasContentOf(job *jobView) bool {
	var own, found any
	return job.Children == nil && job.Name == r.Name && job.Key == r.Key &&
		decodeData([]byte(r.Body), &own) == nil && decodeData(job.body(), &found) == nil && reflect.DeepEqual(own, found)
}

// statesOtherTime reads the job's header, because its own due time changes with its state.
func (r *setAsideRow) statesOtherTime(job *jobView) bool {
	var headers struct {
		Due json.Number `json:"##due"`
	}
	_ = json.Unmarshal([]byte(job.HeadersJSON), &headers) // an invalid header states no time
	held, heldErr := headers.Due.Int64()
	own, ownErr := strconv.ParseInt(r.Due, 10, 64)
	return heldErr == nil && ownErr == nil && max(own-held, held-own) > dueTolerance.Milliseconds()
}

type storedRow struct {
	Key     string    `json:"key"`
	Body    string    `json:"body"`
	Headers Headers   `json:"headers"`
	Due     time.Time `json:"due"`
}

func (r *storedRow) has(header string) bool {
	_, ok := r.Headers[header]
	return ok
}

// FindTx is like [Queue.Find], but also finds a job that is still in the outbox. tx may be a pool.
// If the relay has set the job aside, and nsqd has an earlier one, the error is a [*ResultError].
func (q *Queue[T]) FindTx(ctx context.Context, tx Tx, id string) (*FoundJob[T], error) {
	if err := q.checkByID(ctx, id); err != nil {
		return nil, err
	}
	// A row is deleted only after nsqd has its job, so in this order a job cannot be missed.
	row, err := q.decidingRow(ctx, tx, id)
	if err != nil {
		return nil, err
	}
	if row != nil && !row.has("##cancel") {
		priority, _ := strconv.Atoi(row.Headers["##priority"]) // 0 without the header
		var children *ChildCounts
		if packed := (family{}); row.has(familyHeader) && json.Unmarshal([]byte(row.Body), &packed) == nil {
			row.Body, children = packed.Body, &ChildCounts{Total: len(packed.Children)}
		}
		data := dataOf[T]([]byte(row.Body))
		return &FoundJob[T]{ID: id, State: InOutbox, Data: data, Name: row.Headers["name"], Key: row.Key, Priority: priority, Due: row.Due, Children: children}, nil
	}
	view, err := q.viewOf(ctx, id)
	if err != nil {
		return nil, err
	}
	if row != nil && view.State.hasNotStarted() {
		// Its cancellation is on the way, but a run that it waits for goes on.
		if view = view.Running; view == nil {
			return nil, ErrNotFound
		}
	}
	setAside, err := q.readSetAside(ctx, tx, id)
	if err == nil {
		err = setAside.check(view)
	}
	if err != nil {
		return nil, err
	}
	return foundJob[T](view), nil
}

// readSetAside returns nil if there is no such row. Rows move there from the outbox, so read that first.
func (q *Queue[T]) readSetAside(ctx context.Context, tx Tx, id string) (*setAsideRow, error) {
	var rows []*setAsideRow
	failed := outbox{table: q.outboxTable + "_failed"}
	text, err := queryText(ctx, withoutBun(tx), fmt.Sprintf(selectSetAside, failed.quotedTable()), q.topic, id)
	if err == nil {
		err = json.Unmarshal([]byte(text), &rows)
	}
	if err != nil {
		return nil, fmt.Errorf("tsq: cannot tell whether job %q was set aside, which needs SELECT on %s: %w", id, failed.table, err)
	}
	if len(rows) == 0 {
		return nil, nil
	}
	return rows[0], nil
}

// checkNotSetAside fails if nsqd would answer for an earlier job than one that the relay has set aside.
func (q *Queue[T]) checkNotSetAside(ctx context.Context, tx Tx, id string) error {
	row, err := q.readSetAside(ctx, tx, id)
	if row == nil {
		return err
	}
	view, err := q.viewOf(ctx, id)
	if err == nil {
		return row.check(view)
	}
	if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

// outlastOutbox reads the outbox until the relay has taken a job, since nsqd cannot tell of it before.
func (q *Queue[T]) outlastOutbox(ctx context.Context, tx Tx, id string) error {
	for reads := 0; ; reads++ {
		row, err := q.decidingRow(ctx, tx, id)
		if err != nil {
			return err
		}
		if row == nil || row.has("##cancel") {
			return q.checkNotSetAside(ctx, tx, id)
		}
		checked, _ := q.checkOutbox(tx) // decidingRow has tried that
		hasWritten, err := queryText(ctx, checked, "SELECT (txid_current_if_assigned() IS NOT NULL)::text")
		if err != nil {
			return fmt.Errorf("tsq: cannot read the outbox %s: %w", q.outboxTable, err)
		}
		if hasWritten == "true" {
			return fmt.Errorf("tsq: the relay cannot publish a job before its transaction has committed; commit before you wait for job %q", id)
		}
		sleep(ctx, q.client.pause(reads))
	}
}

// decidingRow returns nil if the id has no rows. A second add is a duplicate, and decides nothing.
func (q *Queue[T]) decidingRow(ctx context.Context, tx Tx, id string) (deciding *storedRow, err error) {
	if tx, err = q.checkOutbox(tx); err != nil {
		return nil, err
	}
	var rows []*storedRow
	text, err := queryText(ctx, tx, fmt.Sprintf(selectRows, q.quotedTable()), q.topic, id)
	if err == nil {
		err = json.Unmarshal([]byte(text), &rows)
	}
	if err != nil {
		return nil, fmt.Errorf("tsq: cannot read the outbox %s: %w", q.outboxTable, err)
	}
	for _, row := range rows {
		if deciding == nil || deciding.has("##cancel") || row.has("##cancel") || row.has("##replace") {
			deciding = row
		}
	}
	return deciding, nil
}

type sqlQuerier interface {
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

func queryText(ctx context.Context, tx Tx, query string, args ...any) (text string, err error) {
	switch tx := tx.(type) {
	case pgxAdapter:
		err = tx.queryRow(ctx, query, args...).Scan(&text)
	case sqlQuerier:
		err = tx.QueryRowContext(ctx, query, args...).Scan(&text)
	default:
		err = fmt.Errorf("%T has no method QueryRowContext", tx)
	}
	return text, err
}
