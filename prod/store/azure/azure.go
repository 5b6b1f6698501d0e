// Package azure is Azure Blob Storage, with block blobs in a flat namespace.
//
// Every request carries a shared access signature (SAS) for that one operation. That of a write ends
// at its NotAfter, so the store itself refuses a late one.
package azure

import (
	"cmp"
	"context"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"nova/internal/reload"
	"nova/prod/store/provider"
)

// Dollars for 1,000 writes or listings and for 1,000 reads, in the hot tier: Microsoft's sample prices.
const PutPrice, GetPrice = 0.0055, 0.00044

const name = "Azure Blob Storage"

// cloud implements provider.Cloud.
type cloud struct {
	url         string // of the account
	credentials *reload.Credentials
	described   provider.Habit // reads describe their blob
	markers     provider.Habit // every page of a listing has a NextMarker
	namespaces  provider.Habit // the account's properties say whether it has a hierarchical namespace
}

// About implements provider.Cloud.
func (c *cloud) About() provider.About {
	return provider.About{
		Name: name, Scheme: "az", URL: c.url, Credentials: c.credentials, Networked: true, KeepsDeleted: true, RefusesLateWrites: true,
		Permissions: "the identity needs the role Storage Blob Data Contributor on the container, and the account's firewall must admit this machine",
	}
}

// IsListing implements provider.Cloud.
func (*cloud) IsListing(r *http.Request) bool { return r.URL.Query().Get("comp") == "list" }

// Bucket implements provider.Cloud.
func (c *cloud) Bucket(name string) provider.Bucket { return &container{c, name} }

type container struct {
	*cloud
	name string
}

// Azure may drop a dot that ends a segment of a blob's name, as a star's name or a prefix can. Such
// a dot is therefore stored with a suffix. No key has its last character, and it keeps keys in order.
const finalDot, storedDot = "./", "..\u00b7/"

func blobName(key string) string { return strings.ReplaceAll(key, finalDot, storedDot) }
func keyOf(blob string) string   { return strings.ReplaceAll(blob, storedDot, finalDot) }

// request is about a blob, or with an empty key about the container.
func (c *container) request(ctx context.Context, method, key string, query url.Values) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, method, c.url, nil)
	if err != nil {
		return nil, err
	}
	if r.URL.Path += "/" + c.name; key != "" {
		r.URL.Path += "/" + blobName(key)
	}
	r.URL.RawQuery = encode(query)
	r.Header.Set("X-Ms-Version", apiVersion)
	return r, nil
}

// encode writes a space as %20, since Azure does not take a plus for one everywhere.
func encode(query url.Values) string { return strings.ReplaceAll(query.Encode(), "+", "%20") }

// send signs a request, and returns a successful answer or an error.
func (c *container) send(via provider.Sender, r *http.Request, notAfter time.Time) (*http.Response, error) {
	if err := c.credentials.Sign(r, notAfter); err != nil {
		return nil, err
	}
	answer, err := provider.Send(via, r)
	if err != nil {
		return nil, err
	}
	if answer.StatusCode >= http.StatusMultipleChoices {
		return nil, errorOf(answer)
	}
	return answer, nil
}

// finish sends a request whose answer must have one status, and reads that answer.
func (c *container) finish(via provider.Sender, r *http.Request, notAfter time.Time, status int) (http.Header, []byte, error) {
	answer, err := c.send(via, r, notAfter)
	if err != nil {
		return nil, nil, err
	}
	text, err := provider.Document(answer)
	if err == nil && answer.StatusCode != status {
		err = fmt.Errorf("the answer has status %d, not %d", answer.StatusCode, status)
	}
	return answer.Header, text, err
}

// call sends a request without a body.
func (c *container) call(ctx context.Context, via provider.Sender, method, key string, query url.Values, status int) (http.Header, []byte, error) {
	r, err := c.request(ctx, method, key, query)
	if err != nil {
		return nil, nil, err
	}
	return c.finish(via, r, time.Time{}, status)
}

func (c *container) Put(ctx context.Context, via provider.Sender, w provider.Write) error {
	_, err := c.put(ctx, via, w)
	return err
}

func (c *container) put(ctx context.Context, via provider.Sender, w provider.Write) (http.Header, error) {
	r, err := c.request(ctx, http.MethodPut, w.Key, nil)
	if err != nil {
		return nil, err
	}
	if w.Size > 0 {
		r.Body, r.ContentLength = io.NopCloser(w.Body), w.Size
	}
	r.Header.Set("X-Ms-Blob-Type", "BlockBlob")
	if !w.Replace {
		r.Header.Set("If-None-Match", "*")
	}
	if w.MD5 != "" {
		r.Header.Set("Content-Md5", w.MD5)
	}
	var notAfter time.Time
	if w.NotAfter != 0 {
		notAfter = time.UnixMilli(int64(w.NotAfter))
	}
	header, _, err := c.finish(via, r, notAfter, http.StatusCreated)
	return header, err
}

// Get reads a range. Azure has no suffix ranges, so a tail begins with as many bytes from the start:
// they are all of a short blob, and give the size of a long one.
func (c *container) Get(ctx context.Context, via provider.Sender, read provider.Read) (provider.Content, error) {
	if !read.Tail {
		return c.getRange(ctx, via, read)
	}
	read.Tail, read.Off = false, 0
	first, err := c.getRange(ctx, via, read)
	if err != nil || first.Size <= read.Len {
		return first, err
	}
	_, _ = io.CopyN(io.Discard, first.Body, read.Len+1) // That keeps the connection.
	_ = first.Body.Close()
	read.Off = first.Size - read.Len
	return c.getRange(ctx, via, read)
}

func (c *container) getRange(ctx context.Context, via provider.Sender, read provider.Read) (provider.Content, error) {
	r, err := c.request(ctx, http.MethodGet, read.Key, nil)
	if err != nil {
		return provider.Content{}, err
	}
	if span := read.Range(); span != "" {
		r.Header.Set("X-Ms-Range", span)
	}
	answer, err := c.send(via, r, time.Time{})
	if err != nil {
		return provider.Content{}, err
	}
	return provider.ContentOf(answer, read, &c.described)
}

func (c *container) Stat(ctx context.Context, via provider.Sender, key string) (provider.Object, error) {
	header, _, err := c.call(ctx, via, http.MethodHead, key, nil, http.StatusOK)
	if err == nil {
		err = c.described.CheckObject(header)
	}
	if err != nil {
		return provider.Object{}, err
	}
	return describe(key, header.Get("Content-Length"), header.Get("Last-Modified"))
}

func describe(key, length, modified string) (provider.Object, error) {
	size, err := strconv.ParseInt(length, 10, 64)
	if err != nil {
		return provider.Object{}, fmt.Errorf("the answer has no length for %s", key)
	}
	written, _ := http.ParseTime(modified) // The zero time is unknown.
	return provider.Object{Key: key, Size: size, Written: written}, nil
}

func (c *container) Delete(ctx context.Context, via provider.Sender, key string) error {
	_, err := c.remove(ctx, via, key)
	return err
}

// remove deletes a blob with its snapshots, which would otherwise prevent that.
func (c *container) remove(ctx context.Context, via provider.Sender, key string) (http.Header, error) {
	r, err := c.request(ctx, http.MethodDelete, key, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set("X-Ms-Delete-Snapshots", "include")
	header, _, err := c.finish(via, r, time.Time{}, http.StatusAccepted)
	return header, err
}

func (c *container) List(ctx context.Context, via provider.Sender, q provider.Query) (provider.Page, error) {
	query := url.Values{"restype": {"container"}, "comp": {"list"}}
	if q.Prefix != "" {
		query.Set("prefix", blobName(q.Prefix))
	}
	if q.After > q.Prefix && q.Token == "" { // A marker is further on, and Azure does not document both together.
		query.Set("startFrom", blobName(q.After))
	}
	if q.Max > 0 {
		query.Set("maxresults", strconv.Itoa(q.Max+min(len(q.After), 1))) // startFrom is inclusive.
	}
	if q.Folders {
		query.Set("delimiter", "/")
	}
	if q.Token != "" {
		query.Set("marker", q.Token)
	}
	_, text, err := c.call(ctx, via, http.MethodGet, "", query, http.StatusOK)
	var listing struct {
		XMLName    xml.Name                `xml:"EnumerationResults"`
		NextMarker *string                 // The last page has an empty one.
		Folders    []struct{ Name string } `xml:"Blobs>BlobPrefix"`
		Blobs      []struct {
			Name     string
			Length   string `xml:"Properties>Content-Length"`
			Modified string `xml:"Properties>Last-Modified"`
		} `xml:"Blobs>Blob"`
	}
	if err = cmp.Or(err, xml.Unmarshal(text, &listing)); err != nil {
		return provider.Page{}, err
	}
	if c.markers.Lacks(listing.NextMarker != nil) {
		return provider.Page{}, provider.ErrNoListing
	}
	page := provider.Page{Next: *cmp.Or(listing.NextMarker, new(""))}
	for _, blob := range listing.Blobs {
		o, err := describe(keyOf(blob.Name), blob.Length, blob.Modified)
		if err != nil {
			return provider.Page{}, err
		}
		page.Objects = append(page.Objects, o)
	}
	for _, folder := range listing.Folders {
		page.Folders = append(page.Folders, keyOf(folder.Name))
	}
	return page, nil
}

var causes = map[bloberror.Code]provider.Cause{
	bloberror.BlobNotFound:          provider.NoObject,
	bloberror.ContainerNotFound:     provider.NoBucket,
	bloberror.ContainerBeingDeleted: provider.NoBucket,
	bloberror.BlobAlreadyExists:     provider.Exists,
	bloberror.ConditionNotMet:       provider.Exists, // The only condition is that of a create.
	bloberror.InvalidRange:          provider.OutOfRange,
	bloberror.MD5Mismatch:           provider.BadChecksum,
}

// errorOf reads an answer that is not a success. The code is in a header, so that of a HEAD has one too.
func errorOf(answer *http.Response) *provider.Error {
	text, _ := provider.Document(answer) // The body only explains.
	var document struct{ Code, Message, AuthenticationErrorDetail string }
	_ = xml.Unmarshal(text, &document)
	e := &provider.Error{Status: answer.StatusCode, Code: cmp.Or(answer.Header.Get("X-Ms-Error-Code"), document.Code), Message: cmp.Or(document.Message, answer.Status)}
	// Only the detail names a cause such as a wrong clock. It may go on to quote what was signed.
	if detail, _, _ := strings.Cut(document.AuthenticationErrorDetail, ". "); detail != "" && !strings.ContainsAny(detail, `'"`) {
		e.Message = detail + ". " + e.Message
	}
	cause, known := causes[bloberror.Code(e.Code)]
	switch {
	case provider.IsTemporary(e.Status):
	case known:
		e.Cause = cause
	case e.Code != "", e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden:
		e.Cause = provider.Refused
	}
	return e
}

// apiVersion is one that all regions have. The SDK's own default may not have reached them yet.
const apiVersion = "2026-06-06"
