package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strconv"
	"unicode"
	"unicode/utf8"

	"golang.org/x/sync/errgroup"

	"nova/internal/human"
	"nova/internal/sizes"
	"nova/prod/s2"
)

// Prefix is all streams of a basin whose names begin with some text, such as those of one user.
type Prefix struct {
	c           *Client
	basin, text string
}

// Prefix names such streams. A token's auto-prefix goes before the text. It refuses a text that is likely to match
// more than was meant: see CheckPrefix.
func (c *Client) Prefix(basin, text string) (*Prefix, error) {
	if err := CheckPrefix(text); err != nil {
		return nil, err
	}
	return &Prefix{c: c, basin: basin, text: text}, nil
}

// CheckPrefix refuses a prefix that is empty, or that ends in a letter or digit: users/42 also matches users/420.
func CheckPrefix(text string) error {
	last, _ := utf8.DecodeLastRuneInString(text)
	switch {
	case text == "":
		return errors.New("the prefix is empty, and would match every stream: give one such as users/42/")
	case unicode.IsLetter(last) || unicode.IsNumber(last) || unicode.IsMark(last):
		return fmt.Errorf("the prefix %s also matches %s: end it with a separator, as in %s", human.Quote(text), human.Quote(text+"0"), human.Quote(text+"/"))
	}
	return nil
}

// StreamsWithUsage is Streams with the StoredBytes of each stream. They lack the appends of the last seconds.
func (c *Client) StreamsWithUsage(ctx context.Context, basin, prefix string) iter.Seq2[s2.StreamInfo, error] {
	return func(yield func(s2.StreamInfo, error) bool) {
		for info, err := range list(ctx, c, "/streams", basin, prefix, openStreamList, nameOfStream, "usage") {
			if err == nil && info.StoredBytes == nil {
				err = errors.New("the server does not report the stored bytes of streams: that needs Nova of a release after 0.13")
			}
			if !yield(info, err) || err != nil {
				return
			}
		}
	}
}

func openStreamList(p s2.StreamList) ([]s2.StreamInfo, bool) { return p.Streams, p.HasMore }
func nameOfStream(s s2.StreamInfo) string                    { return s.Name }

// errNoCoverage is the error of a server that ignores s2.StreamListOptions.Require.
var errNoCoverage = errors.New("the server does not say whether the token covers the prefix: that needs Nova of a release after 0.13")

// eachPage calls visit with the names of each page of the streams. It fails unless the token may use an operation on
// every name with the prefix, because a list shows only the token's scope.
func (p *Prefix) eachPage(ctx context.Context, op s2.Op, visit func(names []string) error) error {
	for l, more := (s2.List{Prefix: p.text, Limit: sizes.Limit(s2.MaxPage, 2)}), true; more; {
		query := l.Query()
		query.Set("require", string(op))
		var page s2.StreamList
		r := &request{method: "GET", path: "/streams", query: query, basin: p.basin, repeatable: true, want: success{field: "has_more"}}
		if _, err := p.c.call(ctx, r, nil, &page); err != nil {
			return err
		}
		if page.Covers != op {
			return errNoCoverage
		}
		if len(page.Streams) == 0 {
			return nil
		}
		names := make([]string, len(page.Streams))
		for i := range names {
			names[i] = page.Streams[i].Name
		}
		if err := visit(names); err != nil {
			return err
		}
		l.StartAfter, more = names[len(names)-1], page.HasMore
	}
	return nil
}

// Extent is what a change of a Prefix would act on.
type Extent struct {
	Basin, Prefix string // the prefix includes the token's auto-prefix
	Streams       int64
}

// extent fails unless the token may use an operation on all the streams.
func (p *Prefix) extent(ctx context.Context, op s2.Op) (Extent, error) {
	e := Extent{Basin: p.basin, Prefix: p.text}
	if err := p.eachPage(ctx, op, func(names []string) error { e.Streams += int64(len(names)); return nil }); err != nil {
		return e, err
	}
	is, err := p.c.Cluster(ctx)
	if err != nil {
		return e, err
	}
	if is.Prefix == nil {
		return e, errNoCoverage
	}
	e.Prefix = *is.Prefix + p.text
	return e, nil
}

// prefixWidth is how many requests a change of a Prefix has in flight. The servers log concurrent changes together.
const prefixWidth = 256

// concurrently calls do for each name, until one call fails.
func concurrently(ctx context.Context, names []string, do func(ctx context.Context, name string) error) error {
	// A failure does not cancel the requests in flight, whose results would then be unknown.
	calls, running := errgroup.WithContext(ctx)
	calls.SetLimit(prefixWidth)
	for i := 0; i < len(names) && running.Err() == nil; i++ {
		calls.Go(func() error { return do(ctx, names[i]) })
	}
	if err := calls.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

// Erasure asks whether deleted streams are erased. The query's DeletedAt is that of a Deletion, or a time by
// Client.Clock after a stream's deletion. Without it the answer is never s2.ErasureGone.
// The token must be allowed to list the whole basin.
func (c *Client) Erasure(ctx context.Context, q s2.ErasureQuery) (answer s2.Erasure, _ error) {
	query := url.Values{"prefix": {q.Stream}, "erasure": {string(s2.ErasureOfStream)}, "deleted_at": {strconv.FormatInt(q.DeletedAt, 10)}}
	if q.Stream == "" {
		if err := CheckPrefix(q.Prefix); err != nil {
			return answer, err
		}
		query.Set("prefix", q.Prefix)
		query.Set("erasure", string(s2.ErasureOfPrefix))
	}
	r := &request{method: "GET", path: "/streams", query: query, basin: q.Basin, repeatable: true, want: success{field: "erased_before_ms"}}
	_, err := c.call(ctx, r, nil, &answer)
	return answer, err
}
