package records

import (
	"errors"

	"nova/core/serve"
	"nova/prod/s2"
)

// refusal is a machine's reason as an error.
type refusal struct{ reason serve.Reason }

func (r refusal) Error() string { return r.reason.String() }

// Is makes an undecided refusal ErrUndecided.
func (r refusal) Is(err error) bool { return err == ErrUndecided && r.reason == serve.Undecided }

// ReasonError is the error for a reason, nil for none.
func ReasonError(r serve.Reason) error {
	if r == serve.None {
		return nil
	}
	return refusal{r}
}

// AckError is the error for what became of a chunk, nil if it was acknowledged. Where a
// condition did not hold, the error says what is.
func AckError(k *serve.Ack) error {
	switch k.Reason {
	case serve.Moved:
		return &s2.SeqNumMismatch{Next: k.First}
	case serve.Fenced:
		return &s2.FencingTokenMismatch{Token: k.Token}
	case serve.Behind:
		return ErrBehind
	}
	return ReasonError(k.Reason)
}

// Reason is the machine's reason in an error, serve.None without one.
func Reason(err error) serve.Reason {
	var r refusal
	if errors.As(err, &r) {
		return r.reason
	}
	return serve.None
}

// ErrUndecided is wrapped by errors after which nobody knows whether it happened.
var ErrUndecided = errors.New("undecided: it may have happened, or may happen later")

// ErrBehind is wrapped by the error of a batch that was not sent, because one before it in the
// same session was not acknowledged. Whatever became of that one, this one is not in.
var ErrBehind = errors.New("not appended, since an earlier batch of the session was not acknowledged")
