package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"

	"nova/prod/access"
	"nova/prod/s2"
)

// Operation is a kind of request for which a token can have the right.
type Operation string

const (
	MayRead   Operation = "read"   // records, tails, configurations and lists
	MayAppend Operation = "append" // records and fences
	MayManage Operation = "manage" // create, configure, trim and delete
)

// everyBasin is the basin of a right that holds in all of them.
const everyBasin = "*"

// Right is a line of a file of tokens: what the holder of a token may do. A token with several
// rights has several lines.
type Right struct {
	Name   string      `json:"name"`   // for people
	SHA256 string      `json:"sha256"` // of the token, in hexadecimal: the file does not give the token away
	Basin  string      `json:"basin"`  // "*": each
	Prefix string      `json:"prefix"` // of the streams' names; "": the whole basin
	May    []Operation `json:"may"`
}

// NewToken makes a token, and the right with which a file knows it.
func NewToken(r Right) (token string, line []byte, err error) {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // It never fails.
	token = "nova_" + base64.RawURLEncoding.EncodeToString(secret)
	r.SHA256 = hash(token)
	if err := r.check(); err != nil {
		return "", nil, err
	}
	line, err = json.Marshal(r)
	return token, append(line, '\n'), err
}

func hash(token string) string { return hex.EncodeToString([]byte(access.Hash(token))) }

// Scope returns what the right allows, in the terms of access tokens.
func (r Right) Scope() s2.Scope { return access.FileScope(r.Basin, r.Prefix, r.May) }

func (r Right) check() error {
	if r.Basin != everyBasin {
		if err := s2.CheckBasinName(r.Basin); err != nil {
			return err
		}
	}
	if b, err := hex.DecodeString(r.SHA256); err != nil || len(b) != sha256.Size {
		return fmt.Errorf("sha256 is %.80q: it must be the 64 digits of a token's hash", r.SHA256)
	}
	if len(r.May) == 0 {
		return fmt.Errorf("the right allows nothing: may must have read, append or manage")
	}
	for _, o := range r.May {
		if o != MayRead && o != MayAppend && o != MayManage {
			return fmt.Errorf("may has %.40q: it must be read, append or manage", o)
		}
	}
	return nil
}

// Tokens says who may do what, by a file that is read again when it changes. nil allows
// everything to everybody.
type Tokens struct {
	file *changing[tokenFile]
}

// ReadTokens reads a file of tokens. If it cannot be used later, what it said last holds on, except for the
// tokens that were deleted from it.
func ReadTokens(path string, log *slog.Logger) (*Tokens, error) {
	file, err := newChanging(log, func() (tokenFile, error) { return readTokens(path, log) }, path)
	return &Tokens{file}, err
}

// Watch reads the file within a second of each change until ctx ends, also while no request comes.
// It calls report every time with why the file cannot be used, or with nil.
func (t *Tokens) Watch(ctx context.Context, report func(error)) { t.file.watch(ctx, report) }

// Digest is the same for files that allow the same, whatever their order, names and comments.
func (t *Tokens) Digest() string {
	if t == nil {
		return "no file"
	}
	return t.file.get().digest
}

// rights returns what a token of the file allows.
func (t *Tokens) rights(token string) (Rights, error) {
	if t == nil {
		return access.Everything, nil
	}
	if rights, found := t.file.get().rights[hash(token)]; found && token != "" {
		return rights, nil
	}
	return Rights{}, access.ErrUnknown
}

// Check says why the sender of a request may not do something with a stream. Without a stream the
// address stands for a whole basin, and without a basin for all of them. It knows only the tokens
// of the file: Config.Authenticate knows issued ones too.
func (t *Tokens) Check(r *http.Request, to Operation, at Address) error {
	rights, err := t.rights(bearer(r))
	if err == nil && !rights.Holds(Right{Basin: cmp.Or(at.Basin, everyBasin), Prefix: at.Stream, May: []Operation{to}}.grant()) {
		err = s2.Errorf(s2.CodePermissionDenied, "the token does not have the right %q here", to)
	}
	return err
}

func (r Right) grant() access.Grant { return access.RightsOf(s2.TokenInfo{Scope: r.Scope()}).Grants[0] }
