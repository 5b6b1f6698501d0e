package s2

import (
	"net/http"

	"nova/internal/via"
)

// Refuse answers a request with an error, without reading its body.
func Refuse(w http.ResponseWriter, r *http.Request, why error) {
	status, body := EncodeError(why)
	via.Mark(w, r)
	w.Header().Set("Content-Type", JSON.ContentType())
	if r.ProtoMajor == 1 && r.ContentLength < 0 { // Otherwise net/http holds the answer until an idle body ends.
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader(status)
	_, _ = w.Write(body) // An error means that the client has gone.
}
