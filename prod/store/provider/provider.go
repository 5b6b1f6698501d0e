// Package provider is the interface between prod/store and the protocols of object stores: S3,
// Google Cloud Storage and Azure Blob Storage.
//
// A Bucket builds requests and reads their answers. It sends nothing twice, and owns no connection. It
// returns an error for a success that is empty, cut short or lacks a field that its result depends on.
// The proof of each connection, retries, the clock, the request counts and the probe are above it.
package provider

import (
	"context"
	"io"
	"net/http"
	"time"

	"nova/core"
	"nova/internal/reload"
)

// Sender sends a request over connections that the caller has chosen. It follows no redirect.
type Sender interface {
	Do(*http.Request) (*http.Response, error)
}

// Bucket is what Nova needs of every store. Keys are complete. All methods may be called concurrently.
type Bucket interface {
	Put(ctx context.Context, via Sender, w Write) error
	Get(ctx context.Context, via Sender, r Read) (Content, error)
	Stat(ctx context.Context, via Sender, key string) (Object, error)
	Delete(ctx context.Context, via Sender, key string) error
	List(ctx context.Context, via Sender, q Query) (Page, error)
}

// Cloud is a provider other than S3. It has no multipart uploads, copies or batches of deletes.
// Its buckets return an *Error for every answer that is not a success.
type Cloud interface {
	About() About
	Bucket(name string) Bucket
	// Inspect reads a bucket's settings, as far as they concern the keys in some folders. It may write
	// and delete the key scratch, unless that is empty.
	Inspect(ctx context.Context, via Sender, bucket string, folders []string, scratch string) (Settings, error)
	// IsListing reports whether one of its requests is priced as a listing.
	IsListing(*http.Request) bool
}

// About says what a store can do.
type About struct {
	Name, Scheme string // such as "Google Cloud Storage" and "gs"
	URL          string
	Credentials  *reload.Credentials
	Permissions  string // that Nova needs, for messages
	ToOverwrite  string // goes before Permissions if the object exists

	Networked         bool // it is not on this machine's disk: requests are billed, and a copy of a slow one may be faster
	KeepsDeleted      bool // it may keep deleted keys, which listings then have to pass
	Multipart         bool // it has multipart uploads
	BatchDeletes      bool // one request can delete many keys
	RefusesLateWrites bool // the store itself checks Write.NotAfter
	ChecksCRC         bool // otherwise it checks an MD5
}

// Caveat says what has not been tested.
func (a About) Caveat() string {
	return "Nova's support for " + a.Name + " has run on an emulator only, never on the service itself"
}

// Settings is what Inspect has found. Each text names a cause and its remedy.
type Settings struct {
	Expiring []string // lifecycle rules that may delete or archive live objects
	Unsafe   []string // these prevent deletes, or break listings
	Versions string   // unless empty: deleted bytes may be kept for ever
	Costly   []string
	Unseen   []string // what could not be checked

	Denied string // unless empty: the store has refused to show its lifecycle rules
	Expiry string // unless empty: the store has given a new object a date of expiry, and Expiring does not say why

	Versioned   bool // deleted objects may remain as old versions, at least for a while
	Suspended   bool // so Versions is only about objects that exist already
	RulesUnseen bool // so Versions stays, even after its remedy

	DangersUnread  bool // so Expiring and Unsafe say nothing
	VersionsUnread bool // so Versions and Versioned say nothing
	ExpiryUnread   bool // no object was written, so Expiry says nothing
}

// Write is a whole object.
type Write struct {
	Key     string
	Body    io.Reader
	Size    int64
	Replace bool // otherwise the write fails if the key exists

	CRC32C, MD5 string // in base64; at most one is set

	// NotAfter, unless 0, is when the store must begin to refuse the request. If the store cannot, the
	// Bucket calls InTime just before it sends the last bytes, and gives up if that is false.
	NotAfter core.Ms
	InTime   func() bool
}

// Query asks for one page of a listing, in bytewise order.
type Query struct {
	Prefix  string
	After   string // the page may still begin with this key
	Max     int    // 0: the store's default
	Folders bool   // keys with a further slash are given as Page.Folders
	Token   string // Page.Next of the page before
}

// Page is a part of a listing. It may be empty although more follows.
type Page struct {
	Objects []Object
	Folders []string
	Next    string // empty on the last page
}

// Object describes an object.
type Object struct {
	Key     string
	Size    int64     // -1: the answer does not say
	Written time.Time // zero: the store does not say
}
