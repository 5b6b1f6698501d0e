package api

import (
	"context"
	"errors"
	"net/http"

	"nova/prod/api/encrypt"
	"nova/prod/s2"
)

// encryptionOf returns the encryption of a stream under a request's key; nil for a plain stream.
func encryptionOf(r *http.Request, at Address, s Stream) (*encrypt.Stream, error) {
	key, err := s2.RequestKey(r.Header, s.Cipher())
	if key == nil {
		return nil, err
	}
	return encrypt.New(key, at.Basin, at.Stream), nil
}

type encryptingAppender struct {
	next       Appender
	encryption *encrypt.Stream
}

// Add encrypts a batch, and passes it on.
func (a encryptingAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	stored, err := a.encryption.Encrypt(batch)
	if err != nil {
		return nil, err
	}
	return a.next.Add(ctx, stored)
}

// commandsOnlyAppender is the appender of a plain stream, for a request that has a key.
type commandsOnlyAppender struct{ next Appender }

// Add refuses a batch with data records.
func (a commandsOnlyAppender) Add(ctx context.Context, batch *s2.AppendInput) (Promise, error) {
	if err := s2.CheckKeyForPlain(batch); err != nil {
		return nil, err
	}
	return a.next.Add(ctx, batch)
}

// decrypt turns a stored record into its plaintext. If that fails, the read ends: with an error,
// unless the record lies beyond its bounds anyway.
func (d *reading) decrypt(r *s2.RawRecord) (ok bool, _ error) {
	plain, err := d.encryption.Decrypt(*r)
	switch {
	case err == nil:
		*r = plain
		return true, nil
	case d.bounds.EndsBefore(r.Timestamp, encrypt.MeteredSize(r)):
		return false, nil
	case errors.Is(err, encrypt.ErrWrongKey):
		return false, s2.Errorf(s2.CodeDecryptionFailed, "record %d cannot be decrypted: %v: send that key, or read around the record", r.SeqNum, err)
	}
	return false, s2.Errorf(s2.CodeStorage, "record %d cannot be decrypted: %v", r.SeqNum, err)
}
