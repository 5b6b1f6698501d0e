package access

import (
	"net/http"
	"strings"
	"testing"

	"nova/prod/roster"
)

func TestALongAddressOfAClientIsCut(t *testing.T) {
	r := &http.Request{Header: http.Header{ClientHeader: {strings.Repeat("x", 5000)}, roster.SenderHeader: {"other"}}}
	if from := origin(r)[0].Value.String(); from != strings.Repeat("x", longestClient) {
		t.Errorf("from has %d bytes", len(from))
	}
}
