package client_test

import (
	"testing"

	"nova/internal/testkit/memory"
	"nova/prod/client"
	"nova/prod/s2"
)

func TestAClientWithAKeyUsesAnEncryptedStream(t *testing.T) {
	t.Parallel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	address := serve(t, memory.New())
	open := func(options ...client.Option) (*client.Client, *client.Stream) {
		c, err := client.New(address, options...)
		check(err)
		return c, c.Stream(basin, "s")
	}
	read := func(s *client.Stream) (bodies string, _ error) {
		for r, err := range s.Read(t.Context(), client.From(0)) {
			if err != nil {
				return bodies, err
			}
			bodies += string(r.Body)
		}
		return bodies, nil
	}
	c, s := open(client.EncryptionKey(s2.EncryptionKey{1}))
	check(c.CreateBasin(t.Context(), basin, s2.BasinConfig{StreamCipher: new(s2.AES256GCM)}))
	check(s.Create(t.Context(), s2.StreamConfig{}))
	_, err := s.Append(t.Context(), client.Batch{Records: []client.Record{client.Text("a")}})
	check(err)
	w := s.Writer(t.Context())
	check(w.Add(client.Text("b")))
	check(w.Close())
	if got, err := read(s); got != "ab" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
	_, other := open(client.EncryptionKey(s2.EncryptionKey{2}))
	if _, err := read(other); !s2.HasCode(err, s2.CodeDecryptionFailed) {
		t.Errorf("with another key: %v", err)
	}
	_, none := open()
	if _, err := read(none); !s2.HasCode(err, s2.CodeBadHeader) {
		t.Errorf("without a key: %v", err)
	}
}
