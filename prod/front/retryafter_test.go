package front_test

import (
	"context"
	"testing"

	"nova/prod/front"
	"nova/prod/s2"
)

type limited struct{ front.Service }

func (limited) Open(context.Context, front.Address, front.Purpose) (front.Stream, error) {
	return nil, s2.Errorf(s2.CodeRateLimited, "no room")
}

func TestARateLimitSaysWhenToRetry(t *testing.T) {
	t.Parallel()
	answer := serve(t, front.Config{Service: limited{}}).send("POST", "/streams/x/records", `{"records":[{}]}`)
	if answer.StatusCode != 429 || answer.Header.Get("Retry-After") != "1" {
		t.Errorf("%s, %v", answer.Status, answer.Header)
	}
}
