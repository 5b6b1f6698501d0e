package store

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"io"
	"net"
	"net/url"
	"strings"
	"sync"

	"nova/prod/driver"
	"nova/prod/store/provider"
)

// maxMD5Body is the longest body that is read twice, to announce its MD5. Longer ones are not in
// the driver's memory.
const maxMD5Body = 8 << 20

// announceChecksum has the server check a PUT's body, by CRC-32C or else by MD5.
func announceChecksum(w *provider.Write, body *driver.Body, useCRC bool) error {
	switch {
	case useCRC && body.HasCRC:
		w.CRC32C = base64.StdEncoding.EncodeToString(binary.BigEndian.AppendUint32(nil, body.CRC))
	case !useCRC && body.N <= maxMD5Body:
		r, sum := body.Open(), md5.New()
		defer func() { _ = r.Close() }()
		if _, err := io.Copy(sum, r); err != nil {
			return err
		}
		w.MD5 = base64.StdEncoding.EncodeToString(sum.Sum(nil))
	}
	return nil
}

// mayLackCRC reports whether an answer is one with which stores refuse a header that they do not know.
func (f *Fault) mayLackCRC() bool {
	return f.lacking() || (!f.Unavailable() && (f.Code == "InvalidArgument" || f.Code == "InvalidRequest"))
}

// isUnprotected reports whether requests to an endpoint cross a network without TLS.
func isUnprotected(endpoint string) bool {
	u, err := url.Parse(endpoint)
	return err == nil && u.Scheme == "http" && u.Hostname() != "localhost" && !net.ParseIP(u.Hostname()).IsLoopback()
}

// partDigest is the MD5 of a part as it is sent. A transport may still read after its request has
// ended, hence the lock.
type partDigest struct {
	mu  sync.Mutex
	sum hash.Hash
}

func newPartDigest() *partDigest { return &partDigest{sum: md5.New()} }

func (d *partDigest) Write(p []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sum.Write(p)
}

func (d *partDigest) matches(etag string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.EqualFold(strings.Trim(etag, `"`), hex.EncodeToString(d.sum.Sum(nil)))
}
