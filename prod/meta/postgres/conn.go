package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
)

// callTimeout is how long a server may take before its connection is given up.
const callTimeout = 10 * time.Second

// conn is a connection that pgconn has made and handed over. pgconn itself sends a cancel request
// after a timeout, and cancelling the wait for a standby makes an unreplicated commit visible.
type conn struct {
	socket   net.Conn
	frontend *pgproto3.Frontend
	forget   func() bool // undoes the closing with the database
	broken   bool
	suspect  bool      // another connection has broken since this one was used
	silent   bool      // it broke by a timeout
	readOnly time.Time // when the connection was made, if the database was read-only then
	used     time.Time
}

// dial returns a connection that closes when life ends.
func dial(ctx, life context.Context, host *pgconn.Config) (*conn, error) {
	var readOnly time.Time
	host.ValidateConnect = func(ctx context.Context, c *pgconn.PgConn) error {
		writable, err := requirePrimary(ctx, c)
		if err == nil && !writable {
			readOnly = time.Now()
		}
		return err
	}
	made, err := pgconn.ConnectConfig(ctx, host)
	if err != nil {
		return nil, err
	}
	if err := made.SyncConn(ctx); err != nil {
		return nil, errors.Join(err, made.Close(ctx))
	}
	taken, err := made.Hijack()
	if err != nil {
		return nil, errors.Join(err, made.Close(ctx))
	}
	return &conn{
		socket: taken.Conn, frontend: pgproto3.NewFrontend(taken.Conn, taken.Conn),
		forget: context.AfterFunc(life, func() { _ = taken.Conn.Close() }),
		used:   time.Now(), readOnly: readOnly,
	}, nil
}

func (c *conn) close() {
	c.forget()
	_ = c.socket.Close()
}

// row has the columns of a result; NULL is "".
type row [5]string

// number decodes a bigint in the binary format.
func (r *row) number(column int) (n int64) {
	for _, b := range []byte(r[column]) {
		n = n<<8 | int64(b)
	}
	return n
}

// script runs statements as one transaction. The result is text.
func (c *conn) script(sql string) ([]row, error) {
	c.frontend.SendQuery(&pgproto3.Query{String: sql})
	return c.exchange(callTimeout)
}

// query runs an unnamed statement in one round trip. Arguments and result are binary.
func (c *conn) query(sql string, args [][]byte, timeout time.Duration) ([]row, error) {
	formats := []int16{pgproto3.BinaryFormat}
	c.frontend.SendParse(&pgproto3.Parse{Query: sql})
	c.frontend.SendBind(&pgproto3.Bind{ParameterFormatCodes: formats, Parameters: args, ResultFormatCodes: formats})
	c.frontend.SendExecute(&pgproto3.Execute{})
	c.frontend.SendSync(&pgproto3.Sync{})
	return c.exchange(timeout)
}

// exchange returns rows only after the commit, and a *pgconn.PgError only after the rollback.
func (c *conn) exchange(timeout time.Duration) (rows []row, failed error) {
	c.used = time.Now()
	err := errors.Join(c.socket.SetDeadline(c.used.Add(timeout)), c.frontend.Flush())
	for err == nil {
		var message pgproto3.BackendMessage
		message, err = c.frontend.Receive()
		switch m := message.(type) {
		case *pgproto3.DataRow:
			var r row
			for i := range min(len(r), len(m.Values)) {
				r[i] = string(m.Values[i])
			}
			rows = append(rows, r)
		case *pgproto3.NoticeResponse:
			if m.File == "syncrep.c" && m.SeverityUnlocalized == "WARNING" { // Somebody has cancelled the wait.
				failed = errors.New(m.Message)
			}
		case *pgproto3.ErrorResponse:
			failed = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.ReadyForQuery:
			if failed != nil {
				return nil, failed
			}
			return rows, nil
		}
	}
	c.broken, c.silent = true, errors.Is(err, os.ErrDeadlineExceeded)
	if failed != nil {
		err = errors.New(failed.Error()) // without its code: the transaction may have committed
	}
	return nil, fmt.Errorf("%w (%w)", ErrUnavailable, err)
}

func bigint(n int64) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// array builds an argument of type bigint[] or bytea[].
type array struct {
	length   int
	elements []byte
}

func (a *array) addNumber(n int64) {
	a.length++
	a.elements = binary.BigEndian.AppendUint32(a.elements, 8)
	a.elements = binary.BigEndian.AppendUint64(a.elements, uint64(n))
}

func (a *array) addBytes(s string) {
	a.length++
	a.elements = binary.BigEndian.AppendUint32(a.elements, uint32(len(s)))
	a.elements = append(a.elements, s...)
}

// The ids of types in PostgreSQL's catalog.
const ofBytea, ofBigint = 17, 20

func (a *array) encode(elementType uint32) []byte {
	const dimensions, nulls, firstIndex = 1, 0, 1
	b := make([]byte, 0, 20+len(a.elements))
	for _, word := range []uint32{dimensions, nulls, elementType, uint32(a.length), firstIndex} {
		b = binary.BigEndian.AppendUint32(b, word)
	}
	return append(b, a.elements...)
}
