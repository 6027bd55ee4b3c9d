package tsq

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"reflect"
)

var errNoTransaction = errors.New("tsq: the transaction is nil; check the error of Begin, or call the method without Tx in its name")

// Tx is a PostgreSQL transaction, such as a [sql.Tx], or one of sqlx or Bun. For one of pgx, see [Pgx].
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

type scanner = interface{ Scan(dest ...any) error }

// Pgx adapts a pgx.Tx.
func Pgx[Tag any, Row scanner](tx interface {
	Exec(ctx context.Context, query string, args ...any) (Tag, error)
	QueryRow(ctx context.Context, query string, args ...any) Row
}) Tx {
	if isNil(tx) {
		return nil
	}
	_, isConnection := tx.(interface{ Ping(context.Context) error })
	return pgxAdapter{
		isConnection: isConnection,
		isPool:       reflect.ValueOf(tx).MethodByName("Acquire").IsValid(),
		exec: func(ctx context.Context, query string, args ...any) error {
			_, err := tx.Exec(ctx, query, args...)
			return err
		},
		queryRow: func(ctx context.Context, query string, args ...any) scanner {
			return tx.QueryRow(ctx, query, args...)
		},
	}
}

type pgxAdapter struct {
	isConnection bool
	isPool       bool
	exec         func(context.Context, string, ...any) error
	queryRow     func(context.Context, string, ...any) scanner
}

func (a pgxAdapter) ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error) {
	return driver.ResultNoRows, a.exec(ctx, query, args...)
}

// refusePool is for a call that writes. A pool would run it outside the application's transaction.
func refusePool(tx Tx) error {
	adapter, _ := tx.(pgxAdapter)
	if _, isDB := tx.(interface{ Stats() sql.DBStats }); isDB || adapter.isPool {
		return errors.New("tsq: a pool was passed as Tx, so a rollback would not undo the call; pass the transaction from Begin")
	}
	return nil
}

// isConnection reports whether a Tx is a pool or a connection. Both can be pinged, unlike a transaction.
func isConnection(tx Tx) bool {
	if adapter, ok := tx.(pgxAdapter); ok {
		return adapter.isConnection
	}
	_, ok := tx.(interface{ PingContext(context.Context) error })
	return ok
}

// withoutBun returns what a Tx, Conn or DB of Bun embeds, and any other Tx as it is. Bun's own
// ExecContext fills in only its "?" placeholders, and drops the arguments for PostgreSQL's "$1".
// The library has no dependencies, so it knows Bun by one of its methods.
func withoutBun(tx Tx) Tx {
	if isNil(tx) {
		return nil
	}
	value := reflect.ValueOf(tx)
	if !value.MethodByName("NewRaw").IsValid() || reflect.Indirect(value).Kind() != reflect.Struct {
		return tx
	}
	value = reflect.Indirect(value)
	for _, name := range []string{"Tx", "Conn", "DB", "IDB"} {
		if field, ok := value.Type().FieldByName(name); ok && field.Anonymous {
			embedded, err := value.FieldByIndexErr(field.Index)
			if err != nil {
				return nil
			}
			inner, _ := embedded.Interface().(Tx)
			return withoutBun(inner) // an application's type may in turn embed Bun's
		}
	}
	return tx
}
