package roster

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	checkEvery = 2 * time.Second
	// confirmAfter is how many checks in a row must agree.
	confirmAfter = 3
	// readinessTimeout is longer than a server waits for its metastore before it answers.
	readinessTimeout = 2500 * time.Millisecond
	// readinessHeader asks another server whether it has what it needs, and has its answer.
	readinessHeader = "Nova-Readiness"
	// impairedHeader is in the answer of a server that is slow, or has lost a bucket.
	impairedHeader = "Nova-Impaired"
)

// Buckets tests the buckets of a process.
type Buckets interface {
	// Failing sends a read to each bucket, and a write if that is asked for. It returns those that fail, sorted.
	Failing(ctx context.Context, write bool) []string
	// Suspect reports whether the process's own requests to a bucket fail.
	Suspect() bool
	// Unchecked reports whether the process must compare the metastore with a bucket before it may write.
	// It then does no work, and cannot tell the others, so they check nothing for it.
	Unchecked() bool
}

// checkBuckets reads from the buckets at every other turn. While any process has trouble, all of them
// also write: an idle process that has noticed nothing is no evidence that a bucket works.
func (r *Roster) checkBuckets(ctx context.Context) {
	checks := map[string]int{} // Process.Checks at the last turn, by ID: only a peer that has checked since counts
	turn, failedTurns := 0, 0  // the latter in a row
	for range Ticks(ctx, checkEvery) {
		turn++
		view := r.View()
		peers := view.Peers()
		write := slices.ContainsFunc(view.Others, func(m Process) bool { return len(m.Failing) > 0 }) ||
			len(peers) > 0 && (len(view.Self.Failing) > 0 || r.config.Buckets.Suspect())
		var failing []string
		if write || len(peers) > 0 && turn%2 == 0 {
			failing = r.config.Buckets.Failing(ctx, write)
		}
		if ctx.Err() != nil {
			return
		}
		better := slices.DeleteFunc(peers, func(m Process) bool { return !m.Works() || !isProperSubset(m.Failing, failing) })
		unchecked := r.config.Buckets.Unchecked()
		r.mu.Lock()
		r.self.Failing = failing
		if failedTurns++; failing == nil {
			failedTurns, r.self.Lost = 0, 0
		} else if failedTurns >= confirmAfter {
			r.self.Lost = len(failing)
		}
		if write {
			r.self.Checks++
		}
		if len(better) == 0 {
			r.confirmed = 0
		} else if unchecked || slices.ContainsFunc(better, func(m Process) bool { return m.Checks > checks[m.ID] }) {
			r.confirmed++
		}
		r.mu.Unlock()
		clear(checks)
		for _, m := range view.Others {
			checks[m.ID] = m.Checks
		}
		if write || failing != nil {
			r.publish(ctx)
		}
	}
}

func isProperSubset(some, all []string) bool {
	return len(some) < len(all) && !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

// checkServers keeps Process.Unreached current.
func (r *Roster) checkServers(ctx context.Context) {
	var failures map[string]int // in a row, by ID
	for range Ticks(ctx, checkEvery) {
		view := r.View()
		if !view.Self.IsServer() {
			return
		}
		peers, before := view.Peers(), failures
		failures = map[string]int{}
		var unreached []string
		for i, answer := range r.ping(ctx, peers, checkEvery, http.Header{}) {
			id := peers[i].ID
			if _, busy := r.answered.Load(id); answer == nil && !busy {
				failures[id] = before[id] + 1
				if failures[id] >= confirmAfter {
					unreached = append(unreached, id)
				}
			}
		}
		r.answered.Clear()
		r.update(func(m *Process) { m.Unreached = unreached })
	}
}

// ping returns the header of each server's answer, or nil where that process has not answered.
func (r *Roster) ping(ctx context.Context, servers []Process, timeout time.Duration, header http.Header) []http.Header {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	answers := make([]http.Header, len(servers))
	var all sync.WaitGroup
	for i, m := range servers {
		all.Go(func() {
			request, err := http.NewRequestWithContext(ctx, http.MethodHead, strings.TrimSuffix(m.URL, "/")+"/healthz", nil)
			if err != nil {
				return
			}
			request.Header = header.Clone()
			request.Header.Set(SenderHeader, r.config.ID)
			request.Header.Set(receiverHeader, m.ID)
			answer, err := r.config.Peers.RoundTrip(request)
			if err == nil && answer.Body.Close() == nil && answer.StatusCode != http.StatusMisdirectedRequest {
				answers[i] = answer.Header
			}
		})
	}
	all.Wait()
	return answers
}

// AnswerPings adds the answers to other servers to the handler of /healthz. ready says why this
// process cannot work.
func (r *Roster) AnswerPings(healthz http.Handler, ready func(context.Context) error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if r.isForAnother(request.Header) {
			http.Error(w, "that process does not run here", http.StatusMisdirectedRequest)
			return
		}
		if view := r.View(); request.Header.Get(readinessHeader) != "" && view.Self.Works() {
			w.Header().Set(readinessHeader, "ready")
			if view.Self.Slow || view.Self.Lost > 0 {
				w.Header().Set(impairedHeader, "yes")
			}
			if ready(request.Context()) != nil {
				w.Header().Set(readinessHeader, "unready")
			}
		}
		healthz.ServeHTTP(w, request)
	})
}

// Readiness counts other servers. Those that stop, stand aside or do not answer are in no count.
type Readiness struct {
	Ready, Unready int
	Sound          int // of the ready ones: neither slow, nor without a bucket
}

// CountReady asks the servers that were last seen whether they can work. It needs no metastore.
func (r *Roster) CountReady(ctx context.Context) (n Readiness) {
	view := r.remembered() // After an outage of the metastore, all rows have expired.
	if !view.Self.IsServer() {
		return n
	}
	for _, answer := range r.ping(ctx, view.Peers(), readinessTimeout, http.Header{readinessHeader: {"?"}}) {
		switch answer.Get(readinessHeader) {
		case "ready":
			if n.Ready++; answer.Get(impairedHeader) == "" {
				n.Sound++
			}
		case "unready":
			n.Unready++
		}
	}
	return n
}
