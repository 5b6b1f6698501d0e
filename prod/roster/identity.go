package roster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
)

// Every request between servers names both processes. A cluster's id would not do: a copy of the
// cluster has the same. A copy of the metastore also has the rows of the original's processes for a
// while, but the original never has those of the copy's. So one of the two names is always wrong.
const (
	SenderHeader   = "Nova-Forwarded"
	receiverHeader = "Nova-Receiver"
	// nobody is the receiver of a request for a URL that no row has had, and the name of a Solitary roster.
	nobody = "nobody"
)

// The refusals of Admit. They name no address, because clients get them.
var (
	errOtherReceiver = errors.New("another process has the address of the stream's leader")
	errStranger      = errors.New("the server that has forwarded the request is not registered in the receiver's metastore")
)

// checkedParameter is in the query of each request for a server that has a row. If another program has
// taken its address, that one ignores the headers, but may refuse a parameter that it does not know.
const checkedParameter = "nova_forwarded=1&"

// Solitary returns the roster of a front without a cluster of its own, such as that of a recovery. It has no row,
// finds none, and admits every sender.
func Solitary() *Roster { return &Roster{config: Config{ID: nobody}} }

func (r *Roster) isSolitary() bool { return r.config.ID == nobody }

// Identify names this process and the server at a URL in a request. If no row has had that URL, no
// server accepts the request.
func (r *Roster) Identify(request *http.Request, url string) {
	request.Header.Set(SenderHeader, r.config.ID)
	if r.isSolitary() {
		return
	}
	view := r.View()
	if _, looked := r.rowless.Load(url); view.At(url) == nil && !looked && r.Refresh(request.Context()) == nil { // It may have just started.
		r.rowless.Store(url, true)
		view = r.View()
	}
	receiver := nobody
	if m := view.At(url); m != nil {
		receiver, request.URL.RawQuery = m.ID, checkedParameter+request.URL.RawQuery
	} else if view = r.remembered(); view.At(url) != nil { // It may only have lost its lease.
		receiver = view.At(url).ID
	}
	request.Header.Set(receiverHeader, receiver)
}

// Accept takes what Identify has added out of an admitted request's query, and signs the answer.
func (r *Roster) Accept(request *http.Request, answer http.Header) {
	if query, named := strings.CutPrefix(request.URL.RawQuery, checkedParameter); named {
		request.URL.RawQuery = query
		answer.Set(receiverHeader, r.config.ID)
	}
}

// Signature reports whether a request has named its receiver, and whether that has signed the answer, as
// it does whenever it admits such a request. CheckAnswer removes the signature.
func Signature(answer *http.Response) (named, signed bool) {
	return strings.HasPrefix(answer.Request.URL.RawQuery, checkedParameter), answer.Header.Get(receiverHeader) != ""
}

// CheckAnswer returns an error if another process than the one named has refused a request.
func (r *Roster) CheckAnswer(answer *http.Response) error {
	from := answer.Header.Get(receiverHeader)
	answer.Header.Del(receiverHeader)
	if from != "" {
		r.answered.Store(from, true)
	} else if answer.StatusCode == http.StatusBadRequest && strings.HasPrefix(answer.Request.URL.RawQuery, checkedParameter) {
		return errOtherReceiver
	}
	return nil
}

// Admit returns an error if a request comes from a process that may be of another cluster. The
// requests of clients pass.
func (r *Roster) Admit(ctx context.Context, header http.Header) error {
	sender := header.Get(SenderHeader)
	switch {
	case r.isForAnother(header):
		return errOtherReceiver
	case sender == "" || r.isSolitary() || r.knows(sender):
		return nil
	}
	switch err := r.Refresh(ctx); {
	case err != nil:
		return fmt.Errorf("%w, or that does not answer", errStranger)
	case !r.knows(sender):
		return errStranger
	}
	return nil
}

func (r *Roster) isForAnother(header http.Header) bool {
	receiver := header.Get(receiverHeader)
	return receiver != "" && receiver != r.config.ID
}

func (r *Roster) knows(sender string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, known := r.known[sender]
	return known
}
