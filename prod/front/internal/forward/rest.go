package forward

import (
	"net/http"

	"nova/prod/s2"
)

// ErrMoved is the refusal of a request whose stream has another leader by now.
var ErrMoved = s2.Errorf(s2.CodeHotServer, "the stream has just moved to another star: ask again")

// restHeader carries a Rest from a leader to the server that has forwarded the read. It is a trailer
// if the answer has begun. Clients never see it.
const restHeader = "Nova-Rest"

// Rest is what is left of a read whose stream has moved. As an error it is ErrMoved.
type Rest struct{ Query string }

func (*Rest) Error() string { return ErrMoved.Error() }
func (*Rest) Unwrap() error { return ErrMoved }

// Return hands the rest to the server that the client has reached: in the answer if the request was
// forwarded, and otherwise as the result.
func (rest *Rest) Return(w http.ResponseWriter, r *http.Request, begun bool) error {
	switch {
	case !IsForwarded(r):
		return rest
	case begun:
		w.Header().Set(http.TrailerPrefix+restHeader, rest.Query)
		return nil
	}
	w.Header().Set(restHeader, rest.Query)
	return ErrMoved
}
