// Package gcs is Google Cloud Storage, by its JSON API.
//
// Requests carry a bearer token, so the store cannot refuse a late write. The process checks the time
// instead, just before it sends the last bytes (docs/decisions/0006).
package gcs

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"nova/internal/reload"
	"nova/prod/store/provider"
)

// Dollars for 1,000 operations of class A and of class B, in a regional bucket of the Standard class.
const PutPrice, GetPrice = 0.005, 0.0004

const name = "Google Cloud Storage"

// cloud implements provider.Cloud.
type cloud struct {
	url         string
	credentials *reload.Credentials
	described   provider.Habit // downloads describe their object
}

// About implements provider.Cloud.
func (c *cloud) About() provider.About {
	return provider.About{
		Name: name, Scheme: "gs", URL: c.url, Credentials: c.credentials, Networked: true, KeepsDeleted: true, ChecksCRC: true,
		Permissions: "the account needs storage.objects.create, get, list and delete on the bucket, which roles/storage.objectUser has; " +
			"a VM also needs the access scope cloud-platform, since its default scope only reads",
	}
}

// IsListing implements provider.Cloud.
func (*cloud) IsListing(r *http.Request) bool { return r.URL.Query().Has("prefix") }

// A bucket takes about 1,000 writes a second at first, and deletes count. They get half.
const deletesPerSecond, deleteBurst = 500, 100

// Bucket implements provider.Cloud.
func (c *cloud) Bucket(name string) provider.Bucket {
	return &bucket{c, bucketPath(name) + "/o", rate.NewLimiter(deletesPerSecond, deleteBurst)}
}

// escape encodes a part of a path. Google wants more characters encoded than url.PathEscape does, such as a plus.
func escape(part string) string { return strings.ReplaceAll(url.QueryEscape(part), "+", "%20") }

func bucketPath(name string) string { return "/storage/v1/b/" + escape(name) }

type bucket struct {
	*cloud
	objects string // the path
	deletes *rate.Limiter
}

func (b *bucket) object(key string) string { return b.objects + "/" + escape(key) }

// request makes a request with a token.
func (c *cloud) request(ctx context.Context, method, path string, query url.Values, body io.Reader) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, c.url+path, body)
	if err != nil {
		return nil, err
	}
	r.URL.RawQuery = query.Encode()
	return r, c.credentials.Sign(r, time.Time{})
}

// send returns a successful answer, or an error.
func send(via provider.Sender, r *http.Request) (*http.Response, error) {
	answer, err := provider.Send(via, r)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode >= http.StatusMultipleChoices {
		return nil, errorOf(answer)
	}
	return answer, nil
}

func decode[T any](via provider.Sender, r *http.Request) (document T, err error) {
	answer, err := send(via, r)
	if err != nil {
		return document, err
	}
	text, err := provider.Document(answer)
	if err == nil {
		err = json.Unmarshal(text, &document)
	}
	return document, err
}

// get asks for some fields of a resource.
func get[T any](ctx context.Context, c *cloud, via provider.Sender, path string, query url.Values) (document T, err error) {
	query.Set("prettyPrint", "false")
	r, err := c.request(ctx, http.MethodGet, path, query, nil)
	if err != nil {
		return document, err
	}
	return decode[T](via, r)
}

const objectFields = "name,size,updated"

type object struct {
	Name    string
	Size    json.Number
	Updated time.Time
}

func (o object) described() provider.Object {
	size, err := o.Size.Int64()
	if err != nil { // An emulator leaves out a size of 0.
		size = -1
	}
	return provider.Object{Key: o.Name, Size: size, Written: o.Updated}
}

// Put sends the metadata and the bytes in one request.
func (b *bucket) Put(ctx context.Context, via provider.Sender, w provider.Write) error {
	query := url.Values{"uploadType": {"multipart"}, "fields": {"name"}}
	if !w.Replace {
		query.Set("ifGenerationMatch", "0")
	}
	metadata, err := json.Marshal(struct {
		Name   string `json:"name"`
		CRC32C string `json:"crc32c,omitempty"`
		MD5    string `json:"md5Hash,omitempty"`
		Cache  string `json:"cacheControl"`
	}{w.Key, w.CRC32C, w.MD5, "no-store"}) // The objects of a public bucket would be cached for an hour.
	if err != nil {
		return err
	}
	boundary := rand.Text()
	head := fmt.Sprintf("--%s\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n%s\r\n--%[1]s\r\nContent-Type: application/octet-stream\r\n\r\n", boundary, metadata)
	foot := "\r\n--" + boundary + "--\r\n"
	data := &io.LimitedReader{R: w.Body, N: w.Size}
	complete := checkpoint(func() error {
		if data.N > 0 {
			return io.ErrUnexpectedEOF
		} else if w.NotAfter != 0 && !w.InTime() {
			return errors.New("the write's time has run out before its last bytes")
		}
		return nil
	})
	r, err := b.request(ctx, http.MethodPost, "/upload"+b.objects, query, io.MultiReader(strings.NewReader(head), data, complete, strings.NewReader(foot)))
	if err != nil {
		return err
	}
	r.ContentLength = int64(len(head)+len(foot)) + w.Size
	r.Header.Set("Content-Type", "multipart/related; boundary="+boundary)
	written, err := decode[object](via, r)
	if err == nil && written.Name != w.Key {
		return errors.New("the answer does not name the object")
	}
	return err
}

// checkpoint is a reader without bytes that can fail the body of which it is a part.
type checkpoint func() error

func (c checkpoint) Read([]byte) (int, error) { return 0, cmp.Or(c(), io.EOF) }

// Get downloads an object. A download's 404 has no error code, so the object's metadata must confirm it.
func (b *bucket) Get(ctx context.Context, via provider.Sender, read provider.Read) (provider.Content, error) {
	r, err := b.request(ctx, http.MethodGet, b.object(read.Key), url.Values{"alt": {"media"}}, nil)
	if err != nil {
		return provider.Content{}, err
	}
	if span := read.Range(); span != "" {
		r.Header.Set("Range", span)
	}
	answer, err := send(via, r)
	if refusal, ok := errors.AsType[*provider.Error](err); ok && refusal.Status == http.StatusNotFound && refusal.Cause == provider.Unclear {
		_, missing := b.Stat(ctx, via, read.Key)
		err = cmp.Or(missing, err)
	}
	if err != nil {
		return provider.Content{}, err
	}
	return provider.ContentOf(answer, read, &b.described)
}

func (b *bucket) Stat(ctx context.Context, via provider.Sender, key string) (provider.Object, error) {
	o, err := get[object](ctx, b.cloud, via, b.object(key), url.Values{"fields": {objectFields}})
	if err == nil && o.Name != key {
		err = errors.New("the answer does not name the object")
	}
	return o.described(), err
}

func (b *bucket) Delete(ctx context.Context, via provider.Sender, key string) error {
	if err := b.deletes.Wait(ctx); err != nil {
		return fmt.Errorf("wait for a turn to delete: %w", err)
	}
	r, err := b.request(ctx, http.MethodDelete, b.object(key), nil, nil)
	if err != nil {
		return err
	}
	answer, err := send(via, r)
	if err == nil {
		_, err = provider.Document(answer)
	}
	if err != nil || answer.StatusCode == http.StatusNoContent || !b.described.Shown() {
		return err
	}
	if _, err := b.Stat(ctx, via, key); !provider.Is(err, provider.NoObject) { // An emulator answers with 200.
		return provider.ErrNotDeleted
	}
	return nil
}

func (b *bucket) List(ctx context.Context, via provider.Sender, q provider.Query) (provider.Page, error) {
	query := url.Values{"prefix": {q.Prefix}, "fields": {"kind,nextPageToken,prefixes,items(" + objectFields + ")"}}
	if q.After != "" {
		query.Set("startOffset", q.After)
	}
	if q.Max > 0 {
		query.Set("maxResults", strconv.Itoa(q.Max+min(len(q.After), 1))) // startOffset is inclusive.
	}
	if q.Folders {
		query.Set("delimiter", "/")
	}
	if q.Token != "" {
		query.Set("pageToken", q.Token)
	}
	listing, err := get[struct {
		Kind, NextPageToken string
		Items               []object
		Prefixes            []string
	}](ctx, b.cloud, via, b.objects, query)
	if refusal, ok := errors.AsType[*provider.Error](err); ok && refusal.Cause == provider.NoObject {
		refusal.Cause = provider.NoBucket // A listing names nothing else.
	}
	if err != nil || listing.Kind != "storage#objects" {
		return provider.Page{}, cmp.Or(err, provider.ErrNoListing)
	}
	page := provider.Page{Folders: listing.Prefixes, Next: listing.NextPageToken}
	for _, o := range listing.Items {
		page.Objects = append(page.Objects, o.described())
	}
	return page, nil
}

// errorOf reads an answer that is not a success.
func errorOf(answer *http.Response) *provider.Error {
	text, _ := provider.Document(answer) // A broken body has no reason.
	var document struct {
		Error struct {
			Message string
			Errors  []struct{ Reason string }
		}
	}
	e := &provider.Error{Status: answer.StatusCode, Message: string(text)}
	if json.Unmarshal(text, &document) == nil && len(document.Error.Errors) > 0 {
		e.Code, e.Message = document.Error.Errors[0].Reason, document.Error.Message
	}
	e.Cause = causeOf(e.Status, e.Code, strings.ToLower(e.Message))
	return e
}

func causeOf(status int, reason, message string) provider.Cause {
	switch {
	case status == http.StatusNotFound && strings.Contains(message, "bucket does not exist"):
		return provider.NoBucket
	case status == http.StatusNotFound && reason == "notFound":
		return provider.NoObject
	case status == http.StatusPreconditionFailed && reason == "conditionNotMet" && strings.Contains(strings.ReplaceAll(message, "-", ""), "precondition"):
		// Some denials have this reason too, with another message.
		return provider.Exists
	case status == http.StatusRequestedRangeNotSatisfiable:
		return provider.OutOfRange
	case status == http.StatusBadRequest && (strings.Contains(message, "crc32c") || strings.Contains(message, "md5")):
		return provider.BadChecksum
	case strings.HasSuffix(strings.ToLower(reason), "ratelimitexceeded"):
		return provider.Unclear
	case status == http.StatusUnauthorized, status == http.StatusForbidden,
		reason != "" && (status == http.StatusBadRequest || status == http.StatusPreconditionFailed): // such as an organization's policy
		return provider.Refused
	}
	return provider.Unclear
}
