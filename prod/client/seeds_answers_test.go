package client_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"nova/internal/testkit/steptest"
	"nova/prod/client"
	"nova/prod/s2"
)

// ownAnswer is a response that a proxy makes up.
type ownAnswer struct {
	status   int
	body     string
	redirect redirect
}

// redirect is where the Location of an answer leads.
type redirect string

const (
	toNowhere     redirect = ""
	toAPage       redirect = "a page about maintenance"
	toSameRequest redirect = "the same request"
)

const (
	errorPage   = "<html><title>Sorry</title></html>"
	gatewayJSON = `{"code":"no_route","message":"Sorry"}`
)

// provesNoEffect has the statuses that a proxy gives only instead of passing a request on.
var provesNoEffect = []int{413, 414, 429, 431}

func (a *ownAnswer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if a.redirect != toNowhere {
		w.Header().Set("Location", map[redirect]string{toAPage: "/maintenance", toSameRequest: r.RequestURI}[a.redirect])
	}
	w.WriteHeader(a.status)
	_, _ = io.WriteString(w, a.body) // Some statuses have no body.
}

// drawAnswer draws any status but those of provesNoEffect.
func (s *proxySeed) drawAnswer() *ownAnswer {
	a := &ownAnswer{status: steptest.Pick(s.Case, "status", 0, 404, 307, 0, 502, 302, 200), body: steptest.Pick(s.Case, "body", errorPage, "")}
	for a.status == 0 || slices.Contains(provesNoEffect, a.status) {
		a.status = 200 + s.Below("any status", 400)
	}
	if s.proxy.namesItself && a.body == errorPage && a.status >= 400 {
		a.body = gatewayJSON
	}
	if a.status/100 == 3 {
		a.redirect = steptest.Pick(s.Case, "redirect", toSameRequest, toAPage, toNowhere)
	}
	return a
}

// replaceAck lets the proxy answer an append that a star has stored, first of the pipe and then of a single call. It
// then cuts off a read of that record, and claims to have deleted the stream.
func (s *proxySeed) replaceAck() {
	s.pipe.mayLoseAnswer = true
	s.append() // The client learns its route.
	s.proxy.nextAck.Store(s.drawAnswer())
	s.append()

	s.streams++
	name := fmt.Sprint("single", s.streams)
	stream := s.pipe.through.Stream(basin, name)
	s.must(stream.Create(s.ctx, s2.StreamConfig{}))
	s.proxy.nextAck.Store(s.drawAnswer())
	_, err := stream.Append(s.ctx, client.Batch{Records: []client.Record{client.Text("x")}, Match: steptest.Pick(s.Case, "match", nil, client.At(0))})
	if s.token == appenderToken {
		stream = s.connect(s.proxy.transport()).Stream(basin, name)
	}
	tail, failure := stream.Tail(s.ctx)
	if s.must(failure); tail.SeqNum != 1 || !errors.Is(err, client.ErrUndecided) {
		s.Fatalf("only a star's answer may decide an append: %d records are stored, and the error is %v", tail.SeqNum, err)
	}

	s.proxy.cutsRead.Store(&name)
	read := 0
	for _, err := range stream.Read(s.ctx) {
		s.must(err)
		read++
	}
	if read != 1 {
		s.Fatalf("a session that is cut off after its header must not end a read: it gives %d records", read)
	}

	s.proxy.nextDelete.Store(&ownAnswer{status: http.StatusAccepted})
	s.must(stream.Delete(s.ctx))
	if _, err := stream.Config(s.ctx); err == nil {
		s.Fatalf("a deletion that has succeeded must have been done: %s exists", name)
	}
}

// redirectToCleanPath answers as a proxy that decodes %2F and merges slashes, if that changes the path.
func redirectToCleanPath(w http.ResponseWriter, r *http.Request) bool {
	clean := *r.URL
	clean.Path, clean.RawPath = path.Clean(r.URL.Path), ""
	if clean.EscapedPath() == r.URL.EscapedPath() {
		return false
	}
	w.Header().Set("Location", clean.String())
	w.WriteHeader(http.StatusTemporaryRedirect)
	return true
}

// cleanPaths uses a stream whose name such a proxy turns into that of the pipe's.
func (s *proxySeed) cleanPaths() {
	s.proxy.cleansPaths.Store(true)
	defer s.proxy.cleansPaths.Store(false)
	stream, began := s.pipe.through.Stream(basin, steptest.Pick(s.Case, "name", "/s", "s/", "x/../s", "../s")), time.Now()
	var err error
	s.OneOf("call", map[string]func(){
		"append": func() { _, err = stream.Append(s.ctx, client.Batch{Records: []client.Record{client.Text("x")}}) },
		"delete": func() { err = stream.Delete(s.ctx) },
		"read":   func() { err = firstError(stream.Read(s.ctx)) },
	})
	if !strings.Contains(fmt.Sprint(err), "proxy") || time.Since(began) > time.Second {
		s.Fatalf("a redirect to another stream must end a call at once: after %v: %v", time.Since(began), err)
	}
}
