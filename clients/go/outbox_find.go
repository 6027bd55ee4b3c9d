package tsq

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"strconv"
	"time"
)

// selectRows returns an id's rows as one JSON text, which every driver can scan.
const selectRows = `SELECT coalesce(json_agg(json_build_object('key', key, 'body', body, 'headers', headers, 'due', deliver_at) ORDER BY seq), '[]')::text
FROM %s WHERE topic = $1::text AND id = $2::text`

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
	job, err := q.Find(ctx, id)
	if err != nil || row == nil || !job.State.hasNotStarted() {
		return job, err
	}
	// Its cancellation is on the way, but a run that it waits for goes on.
	if job.Running != nil {
		return job.Running, nil
	}
	return nil, ErrNotFound
}

// outlastOutbox reads the outbox until the relay has taken a job, since nsqd cannot tell of it before.
func (q *Queue[T]) outlastOutbox(ctx context.Context, tx Tx, id string) error {
	for reads := 0; ; reads++ {
		if row, err := q.decidingRow(ctx, tx, id); err != nil || row == nil || row.has("##cancel") {
			return err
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
