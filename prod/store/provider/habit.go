package provider

import (
	"errors"
	"net/http"
	"sync/atomic"
)

// Habit remembers that a store's answers of one kind have a field. A store or a gateway that fails after its status
// line leaves a success without the field, which is then no answer. A store that never sends the field keeps
// working. The zero value is ready.
type Habit struct{ shown atomic.Bool }

// Lacks notes whether an answer has the field, and reports whether it lacks one that an earlier answer had.
func (h *Habit) Lacks(has bool) bool {
	if has && !h.shown.Load() {
		h.shown.Store(true)
	}
	return !has && h.shown.Load()
}

// Shown reports whether an answer has had the field.
func (h *Habit) Shown() bool { return h.shown.Load() }

// CheckObject checks the headers of a successful GET or HEAD of an object, whose body may be any bytes or none.
func (h *Habit) CheckObject(header http.Header) error {
	if h.Lacks(header.Get("Etag") != "" || header.Get("Last-Modified") != "") {
		return errors.New("the success describes no object: it has neither an ETag nor a date")
	}
	return nil
}

// ErrNotDeleted is the error of a delete that is answered with another status than 204, if a second request does not
// show that the object is absent.
var ErrNotDeleted = errors.New("the success does not have status 204, and the object may still exist")

// ErrNoListing is the error of a success that is not a whole page of a listing.
var ErrNoListing = errors.New("the success is not a whole listing")
