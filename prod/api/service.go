// Package api serves streams over HTTP, by the interface that S2's clients speak
// (package s2). It knows no star and no store: it asks a Service.
package api

import (
	"context"

	"nova/prod/api/resolve"
	"nova/prod/s2"
)

// Service is what a process offers its clients. Every error is one of package s2's, or is
// told as s2.CodeOther: nobody knows what became of the request.
type Service interface {
	Basins
	Streams
	Peers
	Tails
	AccessTokens
	// ForRecovery returns the service by which the recovery with a key creates and configures: see s2.RecoveryHeader.
	ForRecovery(key string) Service

	// Resolve opens a stream for one request, or says which server has to serve it. The basin may have the stream
	// created for the purpose, with q.NewConfig, unless q.CheckNew refuses.
	Resolve(ctx context.Context, q Request) (Stream, *Destination, error)
}

// Address names a stream by its fields Basin and Stream.
type Address = resolve.Address

// Purpose is what a stream is opened for.
type Purpose = resolve.Purpose

const (
	ToRead Purpose = iota
	ToAppend
)

// Request is one try to open a stream.
type Request = resolve.Request

// Destination is another server, to which a request is forwarded.
type Destination = resolve.Destination

// Peers keeps requests from waiting for a star that is dead.
type Peers interface {
	// Refused tells that the star at a URL has refused a connection. The stream is opened once more.
	Refused(url string)
	// Gone reports whether the star at a URL has left the cluster. Requests forwarded to it end then.
	Gone(ctx context.Context, url string) bool
}

// Provision is what became of a request to create or to ensure something.
type Provision string

const (
	Created Provision = "created"
	Updated Provision = "updated"
	Noop    Provision = "noop" // it stood already, as it was asked for
)

// Basins is the life of basins.
type Basins interface {
	ListBasins(ctx context.Context, l s2.List) (s2.BasinList, error)
	// CreateBasin creates a basin. The same request with the same token, sent again, finds the
	// basin that it created.
	CreateBasin(ctx context.Context, r s2.CreateBasin, token string) (s2.BasinInfo, error)
	// EnsureBasin creates a basin, or replaces its configuration by the result of r.Apply.
	EnsureBasin(ctx context.Context, basin string, r s2.EnsureBasin) (s2.BasinInfo, Provision, error)
	BasinConfig(ctx context.Context, basin string) (s2.BasinConfig, error)
	// ChangeBasin puts in place what change makes of the configuration. Change may be called
	// more than once.
	ChangeBasin(ctx context.Context, basin string, change func(s2.BasinConfig) (s2.BasinConfig, error)) (s2.BasinConfig, error)
	DeleteBasin(ctx context.Context, basin string) error
}

// Streams is the life of streams. Every configuration that is answered is complete: what
// neither the request nor the basin says has its default.
type Streams interface {
	ListStreams(ctx context.Context, basin string, l s2.List) (s2.StreamList, error)
	// CreateStream creates a stream. The same request with the same token, sent again, finds
	// the stream that it created.
	CreateStream(ctx context.Context, basin string, r s2.CreateStream, token string) (s2.StreamInfo, error)
	// EnsureStream makes a stream be there with this configuration over the basin's defaults.
	EnsureStream(ctx context.Context, at Address, c s2.StreamConfig) (s2.StreamInfo, Provision, error)
	StreamConfig(ctx context.Context, at Address) (s2.StreamConfig, error)
	// ChangeStream puts in place what change makes of the configuration, over the basin's
	// defaults. Change may be called more than once.
	ChangeStream(ctx context.Context, at Address, change func(s2.StreamConfig) (s2.StreamConfig, error)) (s2.StreamConfig, error)
	// DeleteStream deletes the stream. If id is not empty, it deletes only the stream with that
	// id: a request that is sent again does not hit a successor of the same name.
	DeleteStream(ctx context.Context, at Address, id string) error
}

// Stream is an open stream. Whoever opened it closes it.
type Stream interface {
	// ID tells the stream from others that had or will have its name.
	ID() string

	// Appender begins a session of appends.
	Appender(ctx context.Context) Appender

	// Tail is where the stream ends. Every record that was acknowledged before the call is
	// below it, whoever acknowledged it.
	Tail(ctx context.Context) (s2.Position, error)

	// Epoch returns the value of s2.EpochHeader, as it was at some time during the call.
	Epoch(ctx context.Context) (uint64, error)

	// Seek returns the sequence number of the first record at or after a timestamp; the tail's
	// if there is none.
	Seek(ctx context.Context, timestamp uint64) (uint64, error)

	// Read calls take for the records from a sequence number on, in order, until the tail of
	// the moment or until take returns false. It returns the sequence number of the next record,
	// and the tail if the read has come so far. Records that were trimmed are passed over. The
	// bytes of a record do not change after the call.
	Read(ctx context.Context, from uint64, take func(s2.RawRecord) bool) (next uint64, tail *s2.Position, err error)

	// Await returns once a record has this sequence number or a higher one, or ctx has ended.
	Await(ctx context.Context, seqNum uint64) error

	// Expect says that the next Read takes at most so many records and metered bytes. That Read may
	// end at a tail that Tail has returned since the last Read.
	Expect(records, bytes uint64)

	// Cipher is s2.AES256GCM, or "" for a plain stream. The front encrypts what it appends, and decrypts what
	// it reads: the Service, and all that lies behind it, sees neither key nor plaintext.
	Cipher() string

	// Config returns the stream's complete configuration, or the zero value if that is not known.
	Config() s2.StreamConfig

	// Keep spares the stream from delete-on-empty until it is closed, so that a quiet producer or
	// follower does not lose it.
	Keep()

	// LastBatch returns a test, which never blocks, of whether the batch that the stream's appender has
	// just taken is acknowledged. Its promise then returns at once.
	LastBatch() (acknowledged func() bool)

	Close()
}

// Appender appends batches to one stream, in the order in which they are given. Once one of
// them is refused or fails, none that was given later is appended.
type Appender interface {
	// Add gives a batch, and blocks while too much is on its way. The batch must not change
	// afterwards. The promise is kept in the order of the calls.
	Add(ctx context.Context, batch *s2.AppendInput) (Promise, error)
}

// Promise waits for what becomes of a batch.
type Promise func(ctx context.Context) (s2.AppendAck, error)
