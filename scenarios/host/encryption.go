package host

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"net/http"
	"strings"

	"nova/core/format"
	"nova/core/keys"
	"nova/internal/testkit/bodies"
	"nova/prod/s2"
	"nova/sim/world"
)

// usersKey is the key of all encrypted streams.
var usersKey = s2.EncryptionKey(sha256.Sum256([]byte("the users' key")))

// secrets are the forms of that key, and the text that begins each batch.
var secrets = []string{mark, string(usersKey[:]), usersKey.Base64()[:40], hex.EncodeToString(usersKey[:])}

// hasSecret reports whether a text has the key or some plaintext, which may be compressed.
func hasSecret(text string) bool {
	text = bodies.Expanded(text)
	for _, secret := range secrets {
		if strings.Contains(text, secret) {
			return true
		}
	}
	return false
}

// sendsKey reports whether a request for records has the key. Managers change the ciphers of basins other than the
// run's, so an append there goes by the stream's cipher of the moment, or by the basin's if the stream is missing.
func (u *user) sendsKey(q request) (sends bool) {
	if q.basin == "" {
		return u.r.shape.encrypted
	}
	if q.method != http.MethodPost {
		return true
	}
	name := u.meaningOf(q).name
	u.r.s.locked(func() {
		row, _ := u.r.s.world.Meta.Lookup(keys.Basin(q.basin))
		sends = version{val: row.Val}.basinSettings()[streamCipher] != ""
		if id := u.r.told.idOf(&topic{basin: q.basin, name: name}); id != 0 {
			sends = u.r.told.descriptor(id).Cipher != format.Plain
		}
	})
	return sends
}

// mistakesCipher reports whether an append has a key for a plain stream, or none for an encrypted one. That may be
// the stream that it would have created.
func (x *exchange) mistakesCipher(l *ledger, w window) bool {
	if l.hadStream(x.basin, x.name, w, func(d format.Stream) bool { return x.hasKey == (d.Cipher == format.Plain) }) {
		return true
	}
	return l.had(keys.Name(x.basin, x.name), w, absent) && l.had(keys.Basin(x.basin), w, func(v version) bool {
		in := v.basinSettings()
		return in[onAppend] == "true" && x.hasKey == (in[streamCipher] == "")
	})
}

// judgeSecrecy judges a write of a run in which all records are encrypted.
func (l *ledger) judgeSecrecy(c *world.Change) {
	if hasSecret(c.Val) || c.Kind == world.ObjectPut && hasSecret(c.Object.Body.Read(0, c.Object.Size())) {
		l.sayf("%s has the key or the plaintext of an encrypted stream", c.Key)
	}
}

// decodeChunk returns the timestamps and the decrypted bodies of a plain chunk's records. It is a second reader of
// the stored form, written from the documentation of prod/star/records and prod/api/encrypt.
func (l *ledger) decodeChunk(stream uint64, chunk string) (stamps []uint64, decrypted [][]byte) {
	d := l.descriptor(stream)
	rest := bytes.NewBufferString(chunk[1:])
	number := func() int {
		n, _ := binary.ReadUvarint(rest) // A short chunk fails to decrypt.
		return int(n)
	}
	if hasTags := chunk[0] == 3; hasTags {
		for range number() {
			number()
			rest.Next(8)
		}
	}
	for stamp := uint64(0); rest.Len() > 0; {
		stamp += uint64(number())
		headers := number()
		for range 2 * headers {
			rest.Next(number())
		}
		body := rest.Next(number())
		if d.Cipher != format.Plain && (headers == 0 || bytes.Contains(body, []byte(mark))) {
			plain, err := decrypt(body, "nova/1/"+d.Bucket+"/"+d.Name)
			nonce := string(body[:min(len(body), 19)])
			if other, used := l.nonces[nonce]; err != nil || used && !bytes.Equal(other, body) {
				l.sayf("a record of stream %d is not encrypted with its sender's key and a nonce of its own: %v", stream, err)
			}
			l.nonces[nonce], body = body, plain
		}
		stamps, decrypted = append(stamps, stamp), append(decrypted, body)
	}
	return stamps, decrypted
}

func decrypt(body []byte, info string) ([]byte, error) {
	if len(body) < 19 || body[0] != 1 {
		return nil, errMalformed
	}
	salt, index, ciphertext := body[1:17], body[17:19], body[19:]
	key, err := hkdf.Key(sha256.New, usersKey[:], salt, info, 32)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	return gcm.Open(nil, append(make([]byte, 10), index...), ciphertext, nil)
}
