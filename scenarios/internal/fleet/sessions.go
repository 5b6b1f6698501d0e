package fleet

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"nova/internal/loadgen"
	"nova/prod/client"
	"nova/prod/s2"
)

// sessionsPerConnection stays below the limits of servers on concurrent HTTP/2 streams.
const sessionsPerConnection = 50

func newHTTP2() *http.Transport {
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	return &http.Transport{Protocols: &p, DisableCompression: true}
}

func frameOf(body []byte) ([]byte, error) {
	in := s2.AppendInput{Records: []s2.AppendRecord{{Record: s2.Record{Body: body}}}}
	return s2.EncodeFrame(in.EncodeProto(), s2.NoCompression, false)
}

// appendSession runs a session whose frames write sends, and returns the number of acknowledgements.
// It calls acked after each.
func appendSession(ctx context.Context, over *http.Transport, url string, write func(io.Writer) error, acked func()) (acks int, err error) {
	frames, to := io.Pipe()
	defer func() { _ = frames.Close() }() // It never fails.
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, url, frames)
	if err != nil {
		return 0, err
	}
	r.Header.Set("S2-Basin", client.DefaultBasin)
	r.Header.Set("Content-Type", s2.Session.ContentType())
	go func() { to.CloseWithError(write(to)) }()
	answer, err := over.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("session at %s: %s", url, answer.Status)
	}
	for in := bufio.NewReader(answer.Body); ; acks++ {
		switch frame, err := s2.ReadFrame(in, nil); {
		case errors.Is(err, io.EOF):
			return acks, nil
		case err != nil:
			return acks, err
		case frame.Status != 0:
			return acks, fmt.Errorf("session at %s: %d %s", url, frame.Status, frame.Body)
		}
		acked()
	}
}

// Push has one session append batches of one record to the first stream, with 1,000 unanswered at most.
func (s Streams) Push(url string, size int, length time.Duration) (Timing, error) {
	frames := make([][]byte, compressedTogether/size+1)
	for i := range frames {
		var err error
		if frames[i], err = frameOf(loadgen.Event(i, size)); err != nil {
			return Timing{}, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), length+time.Minute)
	defer cancel()
	over, window, began := newHTTP2(), make(chan struct{}, 1000), time.Now()
	defer over.CloseIdleConnections()
	acks, err := appendSession(ctx, over, url+"/v1"+s.Records(0), func(to io.Writer) (err error) {
		for i := 0; err == nil && time.Since(began) < length; i++ {
			select {
			case window <- struct{}{}:
				_, err = to.Write(frames[i%len(frames)])
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return err
	}, func() { <-window })
	return Timing{Requests: acks, Took: time.Since(began)}, err
}

// Followers wait for the next records of streams as server-sent events, each on its own connection.
// A record's body must be the time at which it was due, in Unix nanoseconds.
type Followers struct {
	running errgroup.Group
	delays  [][]time.Duration
	conns   []*Conn
}

// Follow starts followers, which take the streams in turn, and end after so many records each.
func (s Streams) Follow(url string, followers, records int) (*Followers, error) {
	f := &Followers{delays: make([][]time.Duration, followers)}
	for i := range followers {
		c, err := Dial(url)
		if err != nil {
			return nil, f.close(err)
		}
		f.conns = append(f.conns, c)
		path := fmt.Sprintf("%s?tail_offset=0&count=%d&wait=30", s.Records(i), records)
		if err := c.write(Request{Method: http.MethodGet, Path: path}, "text/event-stream"); err != nil {
			return nil, f.close(err)
		}
	}
	for i, c := range f.conns {
		answer, err := http.ReadResponse(c.in, nil)
		if err != nil {
			return nil, f.close(err)
		} else if answer.StatusCode != http.StatusOK {
			return nil, f.close(fmt.Errorf("follow %s: %s", s.Records(i), answer.Status))
		}
		f.running.Go(func() (err error) {
			f.delays[i], err = readDelays(answer.Body, records)
			return err
		})
	}
	return f, nil
}

func (f *Followers) close(cause error) error {
	for _, c := range f.conns {
		_ = c.Close() // Nothing more is read.
	}
	return cause
}

func readDelays(events io.Reader, records int) (delays []time.Duration, _ error) {
	lines := bufio.NewScanner(events)
	for lines.Buffer(nil, 4<<20); len(delays) < records; {
		if !lines.Scan() {
			return nil, errors.Join(fmt.Errorf("a follower has got %d of %d records", len(delays), records), lines.Err())
		}
		for _, rest := range bytes.Split(lines.Bytes(), []byte(`"body":"`))[1:] {
			body, _, _ := bytes.Cut(rest, []byte(`"`))
			due, err := strconv.ParseInt(string(body), 10, 64)
			if err != nil {
				return nil, err
			}
			delays = append(delays, time.Since(time.Unix(0, due)))
		}
	}
	return delays, nil
}

// await runs the writers, and returns the times from each record's being due to its delivery.
func (f *Followers) await(write func() error) (Timing, error) {
	began, err := time.Now(), write()
	if err == nil {
		err = f.running.Wait()
	}
	if err := f.close(err); err != nil {
		return Timing{}, err
	}
	delays := slices.Concat(f.delays...)
	return Timing{Requests: len(delays), Took: time.Since(began), Percentiles: loadgen.Summarise(delays)}, nil
}

// Tokens gives each stream an append session that sends tiny records, as a language model does. Each
// stream must have one follower. The sessions get half a second to open.
func (s Streams) Tokens(url string, f *Followers, perSecond, records int) (Timing, error) {
	return f.await(func() error {
		schedule := loadgen.Schedule{Began: time.Now().Add(time.Second / 2), Rate: perSecond * s.Count}
		sessions, ctx := errgroup.WithContext(context.Background())
		var over *http.Transport
		for i := range s.Count {
			if i%sessionsPerConnection == 0 {
				over = newHTTP2()
				defer over.CloseIdleConnections()
			}
			over, turn := over, i*7919%s.Count // The sessions of a connection are not due together.
			sessions.Go(func() error {
				_, err := appendSession(ctx, over, url+"/v1"+s.Records(i), func(to io.Writer) error {
					return writeTokens(to, records, func(k int) time.Time { return schedule.Await(k*s.Count + turn) })
				}, func() {})
				return err
			})
		}
		return sessions.Wait()
	})
}

func writeTokens(to io.Writer, records int, await func(k int) time.Time) error {
	for k := range records {
		frame, err := frameOf(strconv.AppendInt(nil, await(k).UnixNano(), 10))
		if err == nil {
			_, err = to.Write(frame)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// FanOut appends single records to the first stream, which all the followers read.
func (s Streams) FanOut(url string, f *Followers, perSecond, records int) (Timing, error) {
	return f.await(func() error {
		schedule := loadgen.Begin(perSecond)
		_, err := Unary{Clients: min(records, 8), Rate: perSecond, Count: records, Request: func(i int) Request {
			return Request{http.MethodPost, s.Records(0), fmt.Sprintf(`{"records":[{"body":"%d"}]}`, schedule.Due(i).UnixNano())}
		}}.Run(url)
		return err
	})
}

// ReadPages reads some records of the first stream page by page, and returns the bytes of the answers.
// It finds the next page without decoding this one, which would take longer than serving it.
func (s Streams) ReadPages(url string, records int) (total int, _ error) {
	c, err := Dial(url)
	if err != nil {
		return 0, err
	}
	defer func() { _ = c.Close() }()
	var page bytes.Buffer
	for next := 0; next < records; total += page.Len() {
		answer, err := c.Send(Request{Method: http.MethodGet, Path: fmt.Sprint(s.Records(0), "?seq_num=", next)}, "application/json")
		if page.Reset(); err == nil {
			_, err = page.ReadFrom(answer.Body)
		}
		if err != nil {
			return 0, err
		}
		const field = `"seq_num":`
		batch := page.Bytes()[:bytes.LastIndexByte(page.Bytes(), ']')+1] // The tail follows the records.
		rest := batch[max(bytes.LastIndex(batch, []byte(field)), 0):]
		last := -1
		if _, err := fmt.Sscanf(string(rest[:min(len(rest), 32)]), field+"%d", &last); err != nil || last < next {
			return 0, fmt.Errorf("the page from %d: %s, %.200s", next, answer.Status, page.Bytes())
		}
		next = last + 1
	}
	return total, nil
}
