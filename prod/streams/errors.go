package streams

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"nova/core/serve"
	"nova/prod/api"
	"nova/prod/budget"
	"nova/prod/s2"
	"nova/prod/star"
	"nova/prod/star/records"
)

// codes is what clients are told for a machine's reason. Whether an append may have happened
// follows from the code: only after hot_server it surely has not.
var codes = map[serve.Reason]s2.Code{
	serve.NoStream:  s2.CodeStreamNotFound,
	serve.Deleted:   s2.CodeStreamNotFound,
	serve.NotOpen:   s2.CodeHotServer,
	serve.Held:      s2.CodeHotServer,
	serve.Busy:      s2.CodeHotServer,
	serve.Closing:   s2.CodeHotServer,
	serve.Gone:      s2.CodeHotServer,
	serve.Undecided: s2.CodeOther,
	serve.Damaged:   s2.CodeUnavailable,
	serve.Missing:   s2.CodeUnavailable,
	serve.Expired:   s2.CodeUnavailable,
	serve.Lost:      s2.CodeLost,
	serve.NameTaken: s2.CodeExists,
	serve.BadName:   s2.CodeInvalid,
	serve.BadPolicy: s2.CodeInvalid,
	serve.Malformed: s2.CodeInvalid,

	serve.FewReplicas: s2.CodeUnavailable,
}

// unopened is the error of a stream that no star has opened in time. Nothing was appended to it,
// whatever became of the try to open it.
func unopened(err error, purpose api.Purpose) error {
	if purpose == api.ToAppend && errors.Is(err, records.ErrUndecided) {
		return s2.Errorf(s2.CodeHotServer, "no server has opened the stream in time, so nothing was appended: %v", err)
	}
	return err
}

// tell is an error as clients are told of it, with what was being done.
func tell(err error, purpose api.Purpose, doing string, args ...any) error {
	switch {
	case err == nil, errors.Is(err, context.Canceled), errors.As(err, new(elsewhere)), errors.As(err, new(*s2.Error)),
		errors.As(err, new(*s2.SeqNumMismatch)), errors.As(err, new(*s2.FencingTokenMismatch)), errors.As(err, new(*s2.OutOfRange)):
		return err // The client has gone, or the error is in its terms already.
	}
	code, known := codes[records.Reason(err)]
	switch {
	case errors.Is(err, records.ErrBehind):
		code = s2.CodeHotServer
	case errors.Is(err, budget.ErrBusy):
		code = s2.CodeRateLimited
	case known:
	case errors.Is(err, records.ErrUndecided) && purpose == api.ToAppend:
		code = s2.CodeOther
	default:
		code = s2.CodeUnavailable
		if purpose == api.ToAppend { // It has not been sent to any store.
			code = s2.CodeHotServer
		}
	}
	message := fmt.Sprintf("%s: %v", fmt.Sprintf(doing, args...), err)
	if records, ok := errors.AsType[*star.RecordsError](err); ok && code == s2.CodeLost {
		return &s2.Error{Status: http.StatusGone, Code: code, Message: message, Lost: &s2.LostRange{First: records.First, Last: records.Last}}
	}
	return s2.Errorf(code, "%s", message)
}

// orRetry turns the "not found" of an append to a deleted stream into an error that clients retry,
// if the retry will find another stream of that name, or create one.
func (s *Service) orRetry(ctx context.Context, at api.Address, k *known, err error) error {
	if k == nil || !s2.HasCode(err, s2.CodeStreamNotFound) {
		return err
	}
	id, missing := s.Session.Lookup(ctx, at.Basin, at.Stream)
	if records.Reason(missing) == serve.NoStream || (missing == nil && id == k.id) {
		if b, unread := s.look(ctx, at.Basin); unread == nil && (b.stands() != nil || !b.config.CreateStreamOnAppend) {
			return err
		}
	}
	return s2.Errorf(s2.CodeHotServer, "stream %s/%s has just been deleted, so nothing was appended: send the append again, for the next stream of that name", at.Basin, at.Stream)
}
