package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"nova/prod/client"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// A write that may have happened stays undecided when its retries are refused.
func TestARefusedRetryLeavesAWriteUndecided(t *testing.T) {
	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	status := http.StatusInternalServerError
	c, err := client.New("127.0.0.1:1", client.Over(transportFunc(func(*http.Request) (*http.Response, error) {
		if status == http.StatusTooManyRequests {
			giveUp()
		}
		answer := &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(""))}
		status = http.StatusTooManyRequests
		return answer, nil
	})))
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Stream("a-basin", "s").Trim(ctx, 1); !errors.Is(err, client.ErrUndecided) {
		t.Error(err)
	}
}
