package format

import (
	"compress/flate"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"nova/core"
)

// MaxSealed bounds an object of a backup or of the change log, compressed or not.
const MaxSealed = 128 << 20

const (
	sealPlain    = 'p'
	sealDeflated = 'd'
	sealSumSize  = 4
	deflateFrom  = 64 << 10 // a compressor's memory costs more than a smaller value saves
)

// Seal makes the object at key from a value: one byte for the compression, the value, and a
// CRC-32C of the key and both. An object that was copied to another key does not unseal.
func Seal(key, val string) string {
	body := string(sealPlain) + val
	if len(val) >= deflateFrom {
		if deflated, err := deflate(val); err == nil {
			body = string(sealDeflated) + deflated
		}
	}
	return body + sealSum(key, body)
}

func deflate(val string) (string, error) {
	var out strings.Builder
	w, err := flate.NewWriter(&out, flate.BestSpeed)
	if err != nil {
		return "", err
	}
	_, err = io.WriteString(w, val)
	err = errors.Join(err, w.Close())
	return out.String(), err
}

func sealSum(key, body string) string {
	return string(binary.BigEndian.AppendUint32(nil, CRC([]byte(key+body))))
}

// Unseal is the inverse of Seal.
func Unseal(key, object string) (val string, err error) {
	n := len(object) - sealSumSize
	switch {
	case n < 1 || object[n:] != sealSum(key, object[:n]):
		return "", fmt.Errorf("%w: object %s fails its checksum", ErrDamaged, key)
	case object[0] == sealPlain:
		return object[1:n], nil
	case object[0] == sealDeflated:
		var out strings.Builder
		if _, err = io.CopyN(&out, flate.NewReader(strings.NewReader(object[1:n])), MaxSealed); errors.Is(err, io.EOF) {
			return out.String(), nil
		}
	}
	return "", fmt.Errorf("%w: object %s does not decompress", ErrDamaged, key)
}

// EncodeRows is the value of a backup's part.
func EncodeRows(rows []core.Row) string {
	w := beginValue(tagRows, roomOfRows(rows))
	w.rows(rows)
	return w.end()
}

// DecodeRows is the inverse of EncodeRows. Of a log object, it returns the copies.
func DecodeRows(v string) ([]core.Row, error) {
	if isLogObject(v) {
		o, err := DecodeLogObject(v)
		return o.Copies, err
	}
	r := openValue(tagRows, v)
	rows := r.rows()
	return rows, r.finish()
}

func roomOfRows(rows []core.Row) (room int) {
	for i := range rows {
		room += len(rows[i].Key) + len(rows[i].Val) + 10
	}
	return room
}

func (w *writer) rows(rows []core.Row) {
	w.size(int64(len(rows)))
	for i := range rows {
		w.text(rows[i].Key)
		w.size(rows[i].Rev)
		w.text(rows[i].Val)
	}
}

func (r *reader) rows() []core.Row {
	rows := make([]core.Row, r.count(3))
	for i := range rows {
		rows[i].Key = r.text()
		rows[i].Rev = r.size()
		rows[i].Val = r.text()
		r.check(i == 0 || rows[i-1].Key < rows[i].Key, "rows that do not ascend")
	}
	return rows
}

// Manifest describes a whole backup.
type Manifest struct {
	Parts   uint32
	Rows    int64
	Bytes   int64 // of all parts, as stored
	Took    core.Ms
	Cluster string      // the value of the cluster's row
	Stores  core.Stores // of the process that wrote the backup
}

// Encode is the value of a manifest's object.
func (m Manifest) Encode() string {
	w := beginValue(tagManifest, 128+len(m.Cluster))
	w.uvarint(uint64(m.Parts))
	w.size(m.Rows)
	w.size(m.Bytes)
	w.ms(m.Took)
	w.text(m.Cluster)
	for _, stores := range m.Stores.ByClass {
		w.stores(stores)
	}
	return w.end()
}

// DecodeManifest is the inverse of Manifest.Encode.
func DecodeManifest(v string) (Manifest, error) {
	r := openValue(tagManifest, v)
	m := Manifest{Parts: r.uvarint32(), Rows: r.size(), Bytes: r.size(), Took: r.ms(), Cluster: r.text()}
	for class := range m.Stores.ByClass {
		m.Stores.ByClass[class] = r.storesUpTo(MaxClusterStores)
	}
	return m, r.finish()
}

// Restored is the value of restore/{n}. Generation n began from a backup. Nothing can ever name a
// settled object whose intent was announced after that backup and before generation n.
type Restored struct {
	Generation uint32 // of the backup
	Rev        int64  // of the backup
	At         core.Ms
	Swept      string // such objects are deleted up to this key
	Lossy      bool   // the restore may have lost slots, whose only copies are such objects
}

// Encode is the value of the row.
func (x Restored) Encode() string {
	w := beginValue(tagRestored, 32+len(x.Swept))
	w.uvarint(uint64(x.Generation))
	w.size(x.Rev)
	w.ms(x.At)
	w.text(x.Swept)
	w.flags(x.Lossy)
	return w.end()
}

// DecodeRestored is the inverse of Restored.Encode.
func DecodeRestored(v string) (Restored, error) {
	r := openValue(tagRestored, v)
	x := Restored{Generation: r.uvarint32(), Rev: r.size(), At: r.ms(), Swept: r.text()}
	r.flags(&x.Lossy)
	return x, r.finish()
}
