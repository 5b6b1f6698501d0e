package fleet

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"golang.org/x/sync/errgroup"

	"nova/prod/client"
	"nova/prod/s2"
)

// Replay reads the first records of the first stream in one session, and returns the bytes of their bodies.
func (s Streams) Replay(ctx context.Context, url string, records int) (bytes int64, _ error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/v1%s?seq_num=0&count=%d", url, s.Records(0), records), nil)
	if err != nil {
		return 0, err
	}
	r.Header.Set("S2-Basin", client.DefaultBasin)
	r.Header.Set("Content-Type", s2.Session.ContentType())
	over := newHTTP2()
	defer over.CloseIdleConnections()
	answer, err := over.RoundTrip(r)
	if err != nil {
		return 0, err
	}
	defer func() { _ = answer.Body.Close() }()
	for in, next := bufio.NewReader(answer.Body), uint64(0); next < uint64(records); {
		frame, err := s2.ReadFrame(in, nil)
		if err != nil {
			return 0, fmt.Errorf("replay from record %d: %s: %w", next, answer.Status, err)
		}
		batch, err := s2.DecodeReadBatch(frame.Body)
		if err != nil || frame.Status != 0 || len(batch.Records) > 0 && batch.Records[0].SeqNum != next {
			return 0, fmt.Errorf("replay from record %d: %d %.200q", next, frame.Status, frame.Body)
		}
		for i := range batch.Records {
			next, bytes = next+1, bytes+int64(len(batch.Records[i].Body))
		}
	}
	return bytes, nil
}

// GetObjects reads what Objects returns for a pattern, with so many GETs in flight and the latency of
// a cloud. It returns their bytes.
func (f *Fleet) GetObjects(pattern string, inFlight int) (int64, error) {
	url, over := f.startProxy().url, &http.Transport{MaxIdleConnsPerHost: inFlight}
	defer over.CloseIdleConnections()
	var bytes atomic.Int64
	gets, ctx := errgroup.WithContext(f.tb.Context())
	gets.SetLimit(inFlight)
	for _, file := range f.Objects(pattern) {
		gets.Go(func() error {
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+filepath.ToSlash(file[len(f.BucketsDir()):]), nil)
			if err != nil {
				return err
			}
			const payload = "UNSIGNED-PAYLOAD"
			r.Header.Set("X-Amz-Content-Sha256", payload)
			key := aws.Credentials{AccessKeyID: f.s3.AccessKey, SecretAccessKey: f.s3.SecretKey}
			if err := v4.NewSigner().SignHTTP(ctx, key, r, payload, "s3", "us-east-1", time.Now()); err != nil {
				return err
			}
			answer, err := over.RoundTrip(r)
			if err != nil {
				return err
			}
			defer func() { _ = answer.Body.Close() }()
			if answer.StatusCode != http.StatusOK {
				return fmt.Errorf("GET %s: %s", r.URL, answer.Status)
			}
			n, err := io.Copy(io.Discard, answer.Body)
			bytes.Add(n)
			return err
		})
	}
	err := gets.Wait()
	return bytes.Load(), err
}
