package front

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"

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

// hash needs no salt and no slowness: a token is as long as what would be guessed.
func hash(token string) string {
	sum := sha256.Sum256([]byte(token))
	return hex.EncodeToString(sum[:])
}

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
	file *changing[map[string]rights]
}

// ReadTokens reads a file of tokens. If it cannot be read later, what it said last holds on.
func ReadTokens(path string, log *slog.Logger) (*Tokens, error) {
	file, err := newChanging(log, func() (map[string]rights, error) { return readTokens(path) }, path)
	return &Tokens{file}, err
}

func readTokens(path string) (map[string]rights, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	all := map[string]rights{}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if line = bytes.TrimSpace(line); len(line) == 0 || line[0] == '#' {
			continue
		}
		var r Right
		d := json.NewDecoder(bytes.NewReader(line))
		d.DisallowUnknownFields()
		err := d.Decode(&r)
		if err == nil {
			err = r.check()
		}
		if err != nil {
			return nil, fmt.Errorf("line %d of %s: %w", i+1, path, err)
		}
		r.SHA256 = strings.ToLower(r.SHA256)
		all[r.SHA256] = append(all[r.SHA256], r)
	}
	return all, nil
}

// rights is what a request's sender may do.
type rights []Right

// everything is the rights of everybody where no tokens are.
var everything = rights{{Basin: everyBasin, May: []Operation{MayRead, MayAppend, MayManage}}}

// rights returns what the sender of a request may do. Who has no token that is known here learns
// nothing else.
func (t *Tokens) rights(r *http.Request) (rights, error) {
	if t == nil {
		return everything, nil
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if strings.EqualFold(scheme, "Bearer") {
		if found := t.file.get()[hash(strings.TrimSpace(token))]; found != nil {
			return found, nil
		}
	}
	return nil, s2.Errorf(s2.CodeAuthn, "send a token that is known here, as the header Authorization: Bearer TOKEN")
}

// Check says why the sender of a request may not do something with a stream. Without a stream the
// address stands for a whole basin, and without a basin for all of them.
func (t *Tokens) Check(r *http.Request, to Operation, at Address) error {
	all, err := t.rights(r)
	if err != nil {
		return err
	}
	return all.check(to, at.Basin, at.Stream)
}

// check refuses an operation on all streams of a basin whose names have a prefix, unless a right
// covers all of them.
func (all rights) check(to Operation, basin, prefix string) error {
	for _, r := range all {
		if (r.Basin == everyBasin || r.Basin == basin) && strings.HasPrefix(prefix, r.Prefix) {
			for _, may := range r.May {
				if may == to {
					return nil
				}
			}
		}
	}
	return s2.Errorf(s2.CodePermissionDenied, "the token does not have the right %q here", to)
}
