// Package resolve has what the front and the service of streams pass each other to find a request's
// stream. A Request goes in, and an open stream or a Destination comes out.
package resolve

import (
	"net/http"

	"nova/prod/access/tenant"
	"nova/prod/s2"
)

// Address is where a stream stands.
type Address struct{ Basin, Stream string }

// Purpose is what a stream is opened for.
type Purpose uint8

// Request is one try to open a stream.
type Request struct {
	At      Address
	Purpose Purpose
	Intent
	Try
}

// Sender returns whom the request counts for in an overload: its tenant, or else its basin.
func (q *Request) Sender() tenant.ID {
	if q.Tenant != nil {
		return *q.Tenant
	}
	return tenant.ID{Basin: q.At.Basin}
}

// Try is the facts by which one try of a request is routed.
type Try struct {
	// Assigned says that this server was chosen to lead the stream. The choice holds even if this one
	// would choose otherwise, so no request goes back and forth.
	Assigned bool
	// Repeated says that an earlier try was refused, perhaps by the stream's last leader.
	Repeated bool
	// Pins says that the request cannot go on at another leader, so its stream should not be moved.
	Pins bool
}

// Destination is another server, to which a request is forwarded.
type Destination struct {
	URL     string
	Assigns bool // the stream has no leader, and that server should become it
}

// Intent is what a client's request will do with its stream. The zero value is that of a Go caller.
// Invariant: a request that a new, empty stream would refuse does not create one.
type Intent struct {
	Header    http.Header
	WantedID  string          // "": any stream of the name will do
	HasKey    bool            // it has an encryption key
	NewConfig s2.StreamConfig // for a stream that the request creates
	Read      *s2.Read        // nil: it is no read
	Batch     *s2.AppendInput // the first one; nil: it is not known, or there is none
	Unread    bool            // the first batch is yet to be read from the body
	OnlyBatch bool            // no other batch follows Batch
	Tenant    *tenant.ID      // nil unless its token was issued
	OnlyTail  bool            // it asks for the tail once, and for nothing else
	// AdmitNew, unless nil, is asked before a stream is created that is known to be missing.
	AdmitNew func() error
}

// ErrUnread asks the front to read the first batch, and to open the stream again. No client sees it.
var ErrUnread = s2.Errorf(s2.CodeStreamNotFound, "the stream is created only for a valid first batch")

// CheckNew returns the refusal that the request would get from a new stream of a basin.
func (in Intent) CheckNew(basin s2.BasinConfig) error {
	if in.WantedID != "" {
		return s2.Errorf(s2.CodeStreamNotFound, "the stream with the id %.20q is deleted", in.WantedID)
	}
	if basin.StreamCipher != nil && in.Header != nil && !in.OnlyTail {
		if _, err := s2.RequestKey(in.Header, *basin.StreamCipher); err != nil {
			return err
		}
	}
	if in.Unread {
		return ErrUnread
	}
	if basin.StreamCipher == nil && in.HasKey && in.Read == nil {
		if err := s2.CheckKeyForPlain(in.Batch); err != nil {
			return err
		}
	}
	switch {
	case in.Batch != nil:
		config := in.NewConfig
		if basin.DefaultStreamConfig != nil {
			config = config.Over(*basin.DefaultStreamConfig)
		}
		return checkFirstBatch(in.Batch, *config.Over(s2.DefaultStreamConfig()).Timestamping.Mode)
	case in.Read != nil && in.Read.From != s2.FromTail && in.Read.Start > 0 && !in.Read.Clamp:
		// A read from 0 may get this status too. There it means "no records yet", and S2 creates the stream.
		return &s2.OutOfRange{}
	}
	return nil
}

func checkFirstBatch(in *s2.AppendInput, mode s2.TimestampingMode) error {
	for i := range in.Records {
		if mode == s2.ClientRequire && in.Records[i].Timestamp == nil {
			return s2.Errorf(s2.CodeInvalid, "record %d has no timestamp: the stream requires one", i)
		}
	}
	switch {
	case in.FencingToken != nil && *in.FencingToken != "":
		return &s2.FencingTokenMismatch{}
	case in.MatchSeqNum != nil && *in.MatchSeqNum != 0:
		return &s2.SeqNumMismatch{}
	}
	return nil
}
