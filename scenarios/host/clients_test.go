package host

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"nova/core"
	"nova/prod/client"
	"nova/prod/s2"
)

// stream is a stream of a directed test.
type stream struct {
	number int
	class  core.Class
}

func (s *stream) name() string { return fmt.Sprint("s", s.number) }

// caller is a client of a directed test, which judges the answers itself.
type caller struct {
	r    *run
	at   *node // the star that it asks first
	c    *client.Client
	over *http.Transport
}

func (r *run) caller() *caller {
	u := &caller{r: r, at: r.stars[0]}
	u.c, u.over = r.client(r.stars...)
	return u
}

// client is a client of some stars, over connections of its own. It asks the first one first.
func (r *run) client(stars ...*node) (*client.Client, *http.Transport) {
	var hosts []string
	for _, n := range stars {
		hosts = append(hosts, n.name)
	}
	over := r.toStars(false)
	return must(client.New(strings.Join(hosts, ","), client.Over(over), client.Patience(3*time.Second))), over
}

func (u *caller) done() { u.over.CloseIdleConnections() }

func isCode(err error, code s2.Code) bool { return s2.HasCode(err, code) }

func (u *caller) create(ctx context.Context, s *stream) {
	class := s2.StorageClass(s.class.String())
	if err := u.c.Stream(basin, s.name()).Create(ctx, s2.StreamConfig{StorageClass: &class}); err != nil {
		u.r.s.blame(err.Error())
	}
}

func batch(texts ...string) (b client.Batch) {
	for _, t := range texts {
		b.Records = append(b.Records, client.Text(t))
	}
	return b
}

// appendLines appends lines of JSON, without the Go client.
func (u *caller) appendLines(ctx context.Context, name, lines string) (told linesAnswer, err error) {
	q := must(http.NewRequestWithContext(ctx, http.MethodPost, "http://"+u.at.name+"/v1/streams/"+name+"/records", strings.NewReader(lines)))
	q.Header.Set("S2-Basin", basin)
	q.Header.Set("Content-Type", s2.Lines.ContentType())
	got := must(u.over.RoundTrip(q))
	defer func() { _ = got.Body.Close() }()
	body := must(io.ReadAll(got.Body))
	if err = json.Unmarshal(body, &told); err == nil && got.StatusCode != http.StatusOK {
		err = s2.DecodeError(got.StatusCode, body)
	}
	return told, err
}
