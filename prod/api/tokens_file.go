package api

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"nova/internal/human"
	"nova/internal/linefile"
	"nova/internal/reload"
	"nova/internal/wholefile"
	"nova/prod/s2"
)

// tokenFile is the tokens of a file that are in force.
type tokenFile struct {
	lines  []Right
	rights map[string]Rights // by the token's hash
	digest string
}

func newTokenFile(rights []Right) tokenFile {
	all := map[string]Rights{}
	var lines []string
	for _, r := range rights {
		earlier := all[r.SHA256]
		all[r.SHA256] = Rights{Grants: append(earlier.Grants, r.grant()), Name: cmp.Or(earlier.Name, r.Name, "sha256:"+r.SHA256[:8])}
		for _, operation := range r.May {
			lines = append(lines, fmt.Sprintf("%s %q %q %s\n", r.SHA256, r.Basin, r.Prefix, operation))
		}
	}
	slices.Sort(lines)
	return tokenFile{rights, all, fmt.Sprintf("%s, digest %.8s", human.Count(int64(len(all)), "token"), hash(strings.Join(slices.Compact(lines), "")))}
}

// readTokens reads a file. An invalid one grants nothing, but a mistake in one line must not keep the token of a
// deleted line valid. A file that is cut off, or has no valid line, says nothing about what was deleted.
func readTokens(path string, log *slog.Logger) (tokenFile, error) {
	text, err := reload.ReadFile(path, wholefile.Tokens)
	if err != nil {
		return tokenFile{}, err
	}
	parsed := parseTokens(text, path)
	if parsed.err == nil {
		return newTokenFile(parsed.valid), nil
	}
	invalid := &invalidText[tokenFile]{error: parsed.err}
	if len(parsed.valid) > 0 && !parsed.cutOff {
		invalid.narrow = func(old tokenFile) tokenFile {
			left := parsed.withoutDeleted(old)
			if deleted := len(old.rights) - len(left.rights); deleted > 0 {
				log.Warn("the tokens file is still invalid, but the tokens that it no longer has are revoked", "file", path, "tokens", deleted)
			}
			return left
		}
	}
	return tokenFile{}, invalid
}

// ReadRights returns the lines of a file of tokens.
func ReadRights(path string) ([]Right, error) {
	text, err := reload.ReadFile(path, wholefile.Tokens)
	if err != nil {
		return nil, err
	}
	parsed := parseTokens(text, path)
	if parsed.err != nil {
		return nil, parsed.err
	}
	return parsed.valid, nil
}

// parsedTokens is the lines of a file that may have mistakes.
type parsedTokens struct {
	valid   []Right
	invalid []string // without their comments
	err     error    // the first mistake
	cutOff  bool     // the file ends within an object, and without a line end
}

// A file with a longer line, or with more invalid ones, is of another kind. To parse it would take many times its size.
const maxTokenLine, maxInvalidLines = 1 << 20, 1000

func parseTokens(text []byte, path string) (p parsedTokens) {
	endsWithinLine := len(text) == len(bytes.TrimRight(text, "\r\n"))
	lines := linefile.NewReader(bytes.NewReader(text), linefile.Options{MaxBytes: maxTokenLine})
	note := func(mistake error) {
		if p.err == nil {
			p.err = fmt.Errorf("line %d of %s: %w", lines.Number(), path, mistake)
		}
	}
	for {
		line, err := lines.Next()
		if errors.Is(err, linefile.ErrTooLong) {
			err = fmt.Errorf("it is longer than %d MiB: check that the path names a file of tokens", maxTokenLine>>20)
		}
		if errors.Is(err, io.EOF) {
			return p
		} else if err != nil || len(p.invalid) > maxInvalidLines {
			note(err)
			return parsedTokens{err: p.err}
		}
		p.cutOff = false
		if line[0] == '#' {
			continue
		}
		if r, err := parseRight(line); err == nil {
			p.valid = append(p.valid, r)
		} else {
			note(err)
			p.invalid = append(p.invalid, withoutComment(line))
			p.cutOff = endsWithinLine && errors.Is(err, io.ErrUnexpectedEOF)
		}
	}
}

func parseRight(line []byte) (r Right, err error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(line), jsontext.AllowInvalidUTF8(true)) // A name may be in any encoding.
	if err := json.UnmarshalDecode(d, &r, s2.JSONOptions, json.RejectUnknownMembers(true)); err != nil {
		return r, fmt.Errorf(`it must be one object like {"name":"…","sha256":"…","basin":"*","prefix":"","may":["read"]}: %w`, s2.ExplainJSON(err))
	}
	if rest := bytes.TrimLeft(line[d.InputOffset():], " \t,"); len(rest) > 0 && rest[0] != '#' {
		return r, errors.New("text follows the object: put each object on a line of its own, and # before a comment")
	}
	if !utf8.Valid(line) && strings.ContainsRune(r.Prefix, utf8.RuneError) {
		return r, errors.New("the prefix is not UTF-8: save the file as UTF-8")
	}
	r.SHA256 = strings.ToLower(r.SHA256)
	return r, r.check()
}

// withoutComment returns a line up to its first # outside a JSON string.
func withoutComment(line []byte) string {
	for i, quoted := 0, false; i < len(line); i++ {
		switch {
		case line[i] == '\\':
			i++
		case line[i] == '"':
			quoted = !quoted
		case line[i] == '#' && !quoted:
			return string(line[:i])
		}
	}
	return string(line)
}

// withoutDeleted returns those of the old tokens whose hash is that of a valid line, or occurs anywhere in an invalid one.
func (p parsedTokens) withoutDeleted(old tokenFile) tokenFile {
	const digits = 2 * sha256.Size
	stays := map[string]bool{}
	for _, r := range p.valid {
		stays[r.SHA256] = true
	}
	for _, line := range p.invalid {
		for run := range strings.FieldsFuncSeq(strings.ToLower(line), func(r rune) bool { return !unicode.Is(unicode.ASCII_Hex_Digit, r) }) {
			for ; len(run) >= digits; run = run[1:] {
				if _, isOld := old.rights[run[:digits]]; isOld {
					stays[run[:digits]] = true
				}
			}
		}
	}
	return newTokenFile(slices.DeleteFunc(slices.Clone(old.lines), func(r Right) bool { return !stays[r.SHA256] }))
}
