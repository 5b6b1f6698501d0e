package clientcmd

import (
	"io"
	"net/http"
	"testing"
	"time"
)

// The pipe's stream is trimmed once. Then a proxy answers for the server, first while the pipe is idle.
func TestAPipeAndAFollowerOutlastAProxysAnswers(t *testing.T) {
	for _, status := range []int{http.StatusNotFound, http.StatusBadGateway} {
		withRebooting(t, func(r *rebooting) {
			star := r.api
			serve := func(h http.HandlerFunc) {
				r.stop()
				r.api = h
				r.start()
			}
			forward := func(w http.ResponseWriter, request *http.Request) {
				request.Header.Set("X-Forwarded-For", "client")
				star.ServeHTTP(w, request)
			}
			serve(forward)
			in, feed := io.Pipe()
			producer, follower := r.pipe("append s --patience 0", in), r.run("read s --follow --limit 4 --patience 0", "")
			send := func(line string) {
				go func() { _, _ = io.WriteString(feed, line) }() // The follower's output shows a failure.
				time.Sleep(time.Minute)
			}
			send("a\n")
			r.run("trim s 1", "").wantExit(0)
			send("b\n")
			serve(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "no route", status) })
			time.Sleep(time.Minute)
			send("c\n")
			serve(forward)
			send("d\n")
			_ = feed.Close()
			producer.wantExit(0)
			if follower.wantExit(0); follower.out.String() != "a\nb\nc\nd\n" {
				r.Errorf("after %d, the follower prints %q", status, &follower.out)
			}
		})
	}
}
