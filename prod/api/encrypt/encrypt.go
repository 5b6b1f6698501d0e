// Package encrypt encrypts records with a client's key, by AES-256-GCM.
//
// # The stored form
//
// Trims and fences stay as they are. Any other record becomes one without headers, whose body is:
//
//	version     1 byte: 1
//	salt        16 random bytes, the same for the records of a batch
//	index       2 bytes, big-endian: the record's place in its batch
//	ciphertext  of the number of headers, each name and value after its length (all as varints), and the body
//	tag         16 bytes
//
// Each batch has a key of its own: HKDF-SHA256 of the client's key, with the salt, and with
// "nova/1/BASIN/STREAM" as the info. The nonce is ten zero bytes and the index. So no nonce repeats
// under a key, however many records and streams share a client's key, and a record cannot be
// decrypted as one of another stream.
package encrypt

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"nova/prod/s2"
)

const (
	version   = 1
	saltSize  = 16
	indexSize = 2
	headSize  = 1 + saltSize + indexSize
	tagSize   = 16
	nonceSize = 12
)

// An index has room for the largest batch.
const _ = uint16(s2.MaxBatchRecords)

var (
	// ErrWrongKey is the error of a record that was encrypted with another key.
	ErrWrongKey = errors.New("it was encrypted with another key")
	// ErrMalformed is the error of a stored record that this package has not made.
	ErrMalformed = errors.New("it is not in the form of an encrypted record")
)

// Stream encrypts and decrypts the records of one stream. It is for one goroutine at a time.
type Stream struct {
	key  *s2.EncryptionKey
	info string

	salt  [saltSize]byte // of the last batch
	batch cipher.AEAD    // for that salt; or nil
	nonce [nonceSize]byte
}

// New returns the Stream with a name, under a client's key.
func New(key *s2.EncryptionKey, basin, stream string) *Stream {
	return &Stream{key: key, info: fmt.Sprintf("nova/%d/%s/%s", version, basin, stream)}
}

// useSalt derives the key of a batch.
func (s *Stream) useSalt(salt [saltSize]byte) error {
	if s.batch != nil && salt == s.salt {
		return nil
	}
	key, err := hkdf.Key(sha256.New, s.key[:], salt[:], s.info, len(s.key))
	if err != nil {
		return err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return err
	}
	s.salt = salt
	s.batch, err = cipher.NewGCM(block)
	return err
}

// nonceOf returns the nonce of a stored body.
func (s *Stream) nonceOf(body []byte) []byte {
	copy(s.nonce[nonceSize-indexSize:], body[headSize-indexSize:headSize])
	return s.nonce[:]
}

// Encrypt returns a batch as it is stored. The result shares no memory with the plaintext.
func (s *Stream) Encrypt(in *s2.AppendInput) (*s2.AppendInput, error) {
	if len(in.Records) > s2.MaxBatchRecords {
		return nil, fmt.Errorf("encrypt a batch: it has %d records, and %d are allowed", len(in.Records), s2.MaxBatchRecords)
	}
	var salt [saltSize]byte
	_, _ = rand.Read(salt[:]) // It never fails.
	if err := s.useSalt(salt); err != nil {
		return nil, fmt.Errorf("derive the key of a batch: %w", err)
	}
	out, size := *in, 0
	out.Records = slices.Clone(in.Records)
	for i := range out.Records {
		size += headSize + plainSize(&out.Records[i].Record) + tagSize
	}
	free := make([]byte, 0, size)
	for i := range out.Records {
		r := &out.Records[i].Record
		if c, isCommand := r.Command(); isCommand {
			*r = c.Record()
			continue
		}
		head := binary.BigEndian.AppendUint16(append(append(free, version), salt[:]...), uint16(i))
		body := s.batch.Seal(head, s.nonceOf(head), appendPlain(head, r)[headSize:], nil) // in place
		*r, free = s2.Record{Body: slices.Clip(body)}, body[len(body):]
	}
	return &out, nil
}

// IsStoredForm reports whether an encrypted stream may hold a record.
func IsStoredForm(r *s2.Record) bool {
	_, isCommand := r.Command()
	return isCommand || (len(r.Headers) == 0 && isCiphertext(r.Body))
}

func isCiphertext(body []byte) bool { return len(body) > headSize+tagSize && body[0] == version }

// Decrypt returns a record as it was appended. It does not change the stored bytes, which caches share.
func (s *Stream) Decrypt(stored s2.RawRecord) (s2.RawRecord, error) {
	if _, isCommand := stored.Command(); isCommand {
		return stored, nil
	}
	if stored.Headers.Len() > 0 || !isCiphertext(stored.Body) {
		return s2.RawRecord{}, ErrMalformed
	}
	if err := s.useSalt([saltSize]byte(stored.Body[1:])); err != nil {
		return s2.RawRecord{}, fmt.Errorf("derive the key of its batch: %w", err)
	}
	plain, err := s.batch.Open(nil, s.nonceOf(stored.Body), stored.Body[headSize:], nil)
	if err != nil {
		return s2.RawRecord{}, ErrWrongKey // Damage would have failed the checksum of its chunk.
	}
	headers, body, ok := s2.CutHeaders(plain)
	if !ok {
		return s2.RawRecord{}, ErrMalformed
	}
	return s2.RawRecord{Position: stored.Position, Headers: headers, Body: body, Tag: stored.Tag}, nil
}

// MeteredSize is that of a stored record's plaintext, and needs no key. It is a byte or two too large
// for each name or value of 128 bytes or more, and for 128 headers or more.
func MeteredSize(stored *s2.RawRecord) int { return max(stored.MeteredSize()-headSize-1-tagSize, 0) }
