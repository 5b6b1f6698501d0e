package s2

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// The values of a basin's stream_cipher.
const (
	AES256GCM = "aes-256-gcm"
	aegis256  = "aegis-256" // S2 has it, and Nova does not
)

func checkCipher(name string) error {
	switch name {
	case AES256GCM:
		return nil
	case aegis256:
		return Errorf(CodeNotImplemented, "Nova does not have the stream_cipher %s: use %s", aegis256, AES256GCM)
	}
	return Errorf(CodeInvalid, "stream_cipher is %.40q: it must be %s, or null", name, AES256GCM)
}

// EncryptionKeyHeader carries an EncryptionKey, in base64, with each append and read of an encrypted stream.
const EncryptionKeyHeader = "S2-Encryption-Key"

// EncryptionKey is a client's key for its records.
type EncryptionKey [32]byte

// ParseEncryptionKey reads a key in standard, padded base64. Its errors do not quote the text.
func ParseEncryptionKey(text string) (*EncryptionKey, error) {
	b, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	switch {
	case err != nil:
		return nil, errors.New("the key is not standard, padded base64")
	case len(b) != len(EncryptionKey{}):
		return nil, fmt.Errorf("the key has %d bytes instead of %d", len(b), len(EncryptionKey{}))
	}
	return (*EncryptionKey)(b), nil
}

// Base64 returns the value of EncryptionKeyHeader.
func (k *EncryptionKey) Base64() string { return base64.StdEncoding.EncodeToString(k[:]) }

// String keeps a key out of messages and logs.
func (EncryptionKey) String() string { return "(an encryption key)" }

// RequestKey returns the key of a request for a stream with a cipher. For a plain stream, whose
// cipher is "", it returns nil, and refuses only a key that is empty or too long. See CheckKeyForPlain.
func RequestKey(h http.Header, cipher string) (*EncryptionKey, error) {
	text, sent, err := singleHeader(h, EncryptionKeyHeader, base64.StdEncoding.EncodedLen(len(EncryptionKey{})))
	if err != nil || cipher == "" {
		return nil, err
	}
	key, err := ParseEncryptionKey(text)
	if !sent {
		err = errors.New("the key is missing")
	}
	if err != nil {
		message := fmt.Sprintf("the stream is encrypted with %s, and %v: send 32 bytes in base64 as the header s2-encryption-key", cipher, err)
		return nil, &Error{Status: statuses[CodeBadHeader], Code: CodeBadHeader, Message: message, Cipher: cipher}
	}
	return key, nil
}

// CheckKeyForPlain refuses a batch that comes with a key for a plain stream, which would store its data records
// in plaintext. Trims and fences pass, because no stream encrypts them. A nil batch is one that is not known yet.
func CheckKeyForPlain(batch *AppendInput) error {
	isData := func(r AppendRecord) bool { return !r.isCommand() }
	if batch != nil && !slices.ContainsFunc(batch.Records, isData) {
		return nil
	}
	return Errorf(CodeBadHeader, "an encryption key was sent, but the stream is not encrypted: send no key to store plaintext, "+
		"or use a new stream in a basin with a stream_cipher (nova basin set --cipher %s)", AES256GCM)
}
