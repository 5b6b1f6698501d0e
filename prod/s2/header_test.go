package s2

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"
)

func TestBadConfigHeaders(t *testing.T) {
	for text, want := range map[string]string{
		" ":                              "is empty",
		"null":                           "JSON object",
		"{":                              "ends too early",
		"{}{}":                           "one JSON object",
		`{"the body":1}`:                 `"the body" is not known`,
		`{"retention":1}`:                "not known",
		`{"storage_class":"cold"}`:       "standard or express",
		`{"retention_policy":{"age":0}}`: "age 0",
		`{"retention_policy":{"age":9999999999999}}`: "for ever",
		"{" + strings.Repeat(" ", 1<<20) + "}":       "at most 4096",
	} {
		_, err := RequestStreamConfig(http.Header{StreamConfigHeader: {text}})
		if !HasCode(err, CodeBadHeader) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "s2-stream-config") {
			t.Errorf("%.50s: %v, want %q", text, err, want)
		}
	}
	if _, err := RequestStreamConfig(http.Header{StreamConfigHeader: {"{}", "{}"}}); !HasCode(err, CodeBadHeader) {
		t.Errorf("two headers: %v", err)
	}
}

// A header is refused by bad_header, or is a valid configuration that means the same when sent again.
func FuzzStreamConfigHeader(f *testing.F) {
	f.Add(`{"storage_class":"express","retention_policy":{"age":3600},"timestamping":{"mode":"arrival"},"delete_on_empty":{"min_age_secs":1}}`)
	f.Add(`{"retention_policy":{"infinite":{}},"later":null}`)
	f.Fuzz(func(t *testing.T, text string) {
		c, err := RequestStreamConfig(http.Header{StreamConfigHeader: {text}})
		if err != nil {
			if !HasCode(err, CodeBadHeader) || len(err.Error()) > 2000 {
				t.Fatal(err)
			}
			return
		}
		again, err := RequestStreamConfig(http.Header{StreamConfigHeader: {string(encodeJSON(c))}})
		if err != nil || !reflect.DeepEqual(c, again) {
			t.Fatalf("%s became %s, %v", encodeJSON(c), encodeJSON(again), err)
		}
	})
}

// A key is taken exactly if it is 32 bytes in base64, and no error shows it.
func FuzzEncryptionKeyHeader(f *testing.F) {
	valid := (&EncryptionKey{0xfb, 0xff, 3}).Base64()
	for _, text := range []string{valid, " " + valid, valid[:43], valid + "=", "a2V5", "", strings.ReplaceAll(valid, "+", "-")} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		h, trimmed := http.Header{EncryptionKeyHeader: {text}}, strings.TrimSpace(text)
		fits := trimmed != "" && len(trimmed) <= 44
		if key, err := RequestKey(h, ""); key != nil || (err == nil) != fits {
			t.Fatalf("on a plain stream: %v, %v", key, err)
		}
		want, bad := base64.StdEncoding.DecodeString(trimmed)
		key, err := RequestKey(h, AES256GCM)
		if fits && bad == nil && len(want) == 32 {
			if err != nil || !bytes.Equal(key[:], want) || strings.Contains(fmt.Sprintf("%v %x", key, *key), hex.EncodeToString(want)) {
				t.Fatalf("%v, %v", key, err)
			}
		} else if !HasCode(err, CodeBadHeader) || fits != strings.Contains(err.Error(), AES256GCM) || strings.Contains(err.Error(), valid[:20]) {
			t.Fatal(err)
		} else if refusal, _ := errors.AsType[*Error](err); fits != (refusal.Cipher == AES256GCM) {
			t.Fatalf("%v has the cipher %q", err, refusal.Cipher)
		}
	})
}
