package routes

import (
	"strings"
	"testing"

	"nova/core/serve"
	"nova/prod/daemon"
)

func TestOnlyAReadFromTheStartPassesExpiredRecords(t *testing.T) {
	const lines = `{"seq_num":5,"body":"a"}` + "\n" + `{"seq_num":7,"body":"b"}` + "\n"
	for fromStart, want := range map[bool]string{true: "a\n", false: ""} {
		var got strings.Builder
		l := lineWriter{to: &got, next: 2, mayBeginLater: fromStart}
		if _, err := l.Write([]byte(lines)); got.String() != want || daemon.Reason(err) != serve.Trimmed {
			t.Errorf("from the start: %v: %q, %v", fromStart, got.String(), err)
		}
	}
}
