package duplex

import (
	"net/http"
	"reflect"
)

// Unblocked returns a writer whose answer can begin while a read of the request's body waits for the client.
//
// Over HTTP/1, if the request expects 100 Continue, net/http takes the body's lock as it sends the header. A waiting
// read holds that lock, so a client such as curl would get its first acknowledgement only after sending more.
// net/http only wants to know whether to close the connection, which Enable has decided already.
func Unblocked(w http.ResponseWriter, r *http.Request) http.ResponseWriter {
	if r.ProtoMajor != 1 || !ExpectsContinue(r) {
		return w
	}
	return unblocked{w}
}

type unblocked struct{ http.ResponseWriter }

// Unwrap is for http.ResponseController.
func (u unblocked) Unwrap() http.ResponseWriter { return u.ResponseWriter }

// WriteHeader makes net/http forget the expectation, after a final status has ruled out a later 100 Continue.
func (u unblocked) WriteHeader(status int) {
	w := u.ResponseWriter
	w.WriteHeader(status)
	if status < http.StatusOK || w.Header().Get("Connection") != "close" {
		return
	}
	for {
		wrapper, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			break
		}
		w = wrapper.Unwrap()
	}
	if response := reflect.Indirect(reflect.ValueOf(w)); response.Kind() == reflect.Struct {
		if field := response.FieldByName("ecReader"); field.IsValid() {
			reflect.NewAt(field.Type(), field.Addr().UnsafePointer()).Elem().SetZero()
		}
	}
}
