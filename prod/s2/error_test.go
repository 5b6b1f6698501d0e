package s2

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestErrorsAsClientsGetThem(t *testing.T) {
	done := LinesAck{AppendAck: AppendAck{End: Position{2, 5}, Tail: Position{2, 5}}, Records: 2}
	for _, c := range []struct {
		err    error
		status int
		body   string
	}{
		{Errorf(CodeStreamNotFound, "there is no stream %s", "a<b"), 404, `{"code":"stream_not_found","message":"there is no stream a<b"}`},
		{fmt.Errorf("append: %w", &SeqNumMismatch{Next: 7}), 412, `{"seq_num_mismatch":7}`},
		{&SeqNumMismatch{}, 412, `{"seq_num_mismatch":0}`},
		{&FencingTokenMismatch{}, 412, `{"fencing_token_mismatch":""}`},
		{&OutOfRange{Tail: Position{3, 9}}, 416, `{"tail":{"seq_num":3,"timestamp":9}}`},
		{&Error{Status: 410, Code: CodeLost, Lost: &LostRange{Last: 4}}, 410, `{"code":"lost","message":"","lost":{"first":0,"last":4}}`},
		{errors.New("a row is odd"), 500, `{"code":"other","message":"a row is odd"}`},
		{&LinesError{Err: Errorf(CodeInvalid, "line 3: no"), Done: done}, 422,
			`{"code":"invalid","message":"line 3: no","start":{"seq_num":0,"timestamp":0},"end":{"seq_num":2,"timestamp":5},"tail":{"seq_num":2,"timestamp":5},"records":2,"undecided":0}`},
		{&LinesError{Err: Errorf(CodeOther, "no answer"), Undecided: 9}, 500, `{"code":"other","message":"no answer","records":0,"undecided":9}`},
	} {
		status, body := EncodeError(c.err)
		if status != c.status || string(body) != c.body {
			t.Errorf("%v: %d %s\nwant %d %s", c.err, status, body, c.status, c.body)
		}
	}
}

func TestErrorsComeBack(t *testing.T) {
	for _, err := range []error{
		Errorf(CodeHotServer, "elsewhere"), &SeqNumMismatch{Next: 7}, &FencingTokenMismatch{Token: "t"}, &OutOfRange{Tail: Position{3, 9}},
		&Error{Status: 503, Code: "of_a_newer_server", Message: "later"},
		&Error{Status: 410, Code: CodeLost, Lost: &LostRange{}}, &Error{Status: 400, Code: CodeBadHeader, Cipher: AES256GCM},
	} {
		if got := DecodeError(EncodeError(err)); !cmp.Equal(got, err) {
			t.Errorf("%#v came back as %#v", err, got)
		}
	}
	for body, message := range map[string]string{
		"": "Bad Gateway", "<html>no\xff</html>\n": "<html>no</html>", `{"tail":null}`: `{"tail":null}`, `{"seq_num_mismatch":1}`: `{"seq_num_mismatch":1}`,
		strings.Repeat("x", 1000): strings.Repeat("x", 200),
	} {
		if got := DecodeError(502, []byte(body)); !cmp.Equal(got, error(&Error{Status: 502, Message: message})) {
			t.Errorf("%.40q: %#v", body, got)
		}
	}
}

// S2's clients take only rate_limited and hot_server as a promise that nothing
// happened, where they ask again at all.
func TestWhatAClientMayDoAfterAnError(t *testing.T) {
	retryable := map[Code]bool{CodeRateLimited: true, CodeHotServer: true, CodeTransactionConflict: true, CodeServerDraining: true, CodeUnavailable: true, CodeOther: true, CodeStorage: true}
	undecided := map[Code]bool{CodeServerDraining: true, CodeUnavailable: true, CodeOther: true, CodeStorage: true}
	for code := range statuses {
		var e *Error
		if !errors.As(Errorf(code, "no"), &e) || e.Status < 400 || e.Retryable() != retryable[code] || e.Undecided() != undecided[code] {
			t.Errorf("%s: status %d, retryable %v, undecided %v", code, e.Status, e.Retryable(), e.Undecided())
		}
	}
	if e := (&Error{Status: 408}); !e.Retryable() || !e.Undecided() {
		t.Error("a request that took too long may have done its work")
	}
}

func FuzzDecodeError(f *testing.F) {
	f.Add(412, []byte(`{"seq_num_mismatch":7}`))
	f.Add(416, []byte(`{"tail":{"seq_num":3,"timestamp":9}}`))
	f.Add(500, []byte(`{"code":"other","message":"no"}`))
	f.Fuzz(func(t *testing.T, status int, body []byte) {
		err := DecodeError(status, body)
		if err == nil || err.Error() == "" {
			t.Fatalf("%d %q is no error", status, body)
		}
		var foreign *Error
		if errors.As(err, &foreign) && foreign.Code == "" {
			return
		}
		if again := DecodeError(EncodeError(err)); !cmp.Equal(again, err) {
			t.Errorf("%#v came back as %#v", err, again)
		}
	})
}
