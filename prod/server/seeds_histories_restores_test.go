package server

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
	copies "nova/core/mirror"
	corerestore "nova/core/restore"
	"nova/internal/testkit/steptest"
	"nova/prod/restore"
	"nova/prod/star"
)

// The steps of TestSeedsOfHistories that concern issued tokens and accepted losses.

func (h *history) inSession(use func(*star.Session)) {
	session, err := star.NewSession(h.on, nil)
	h.must(err)
	defer func() { _ = session.Close(h.Context()) }() // It holds no lease.
	use(session)
}

func (h *history) commit(write core.Write) {
	h.inSession(func(s *star.Session) {
		_, err := s.Commit(h.Context(), write)
		h.must(err)
	})
}

func (h *history) issueToken() {
	b := h.last.home
	id := fmt.Sprintf("%03d", len(b.tokens)+len(b.revoked))
	h.commit(core.Put(keys.Token(id), format.Token{Hash: id}.Encode()))
	b.tokens = append(slices.Clone(b.tokens), id)
}

func (h *history) revokeToken() {
	if b := h.last.home; len(b.tokens) > 0 {
		h.commit(core.Del(keys.Token(b.tokens[0])))
		b.tokens, b.revoked = b.tokens[1:], append(slices.Clone(b.revoked), b.tokens[0])
	}
}

func (h *history) readTokens() (ids []string) {
	h.inSession(func(s *star.Session) {
		from, end := keys.TokensRange()
		rows, _, err := s.Scan(h.Context(), from, end, 1000)
		h.must(err)
		for _, row := range rows {
			ids = append(ids, strings.TrimPrefix(row.Key, from))
		}
	})
	return ids
}

// leftInUnit draws what an earlier restore may have left in a server's flags.
func (h *history) leftInUnit() copies.Tokens {
	return steptest.Pick(h.Case, "left in the unit", copies.RevokeTokens, "", copies.KeepTokens)
}

// noteOwn counts a start that must keep some tokens, and ask nothing.
func (h *history) noteOwn(what string, b *modelBucket, server Config) {
	if len(b.tokens) > 0 {
		h.note(what + " with tokens")
	}
	if len(b.tokens) > 0 && server.Options.IssuedTokens == copies.RevokeTokens {
		h.note(what + " with tokens, and revoke left in the unit")
	}
}

// restoreOther restores a copy or a replica as an operator would, who first gives no choice and follows each refusal.
func (h *history) restoreOther(m *modelMetastore, b *modelBucket, server Config) {
	if server.Options.AcceptLoss && b.hasLeftFlag && !b.isTaken {
		h.followRefusal(m, b, &server)
	}
	if len(b.tokens) == 0 {
		h.mustServe(m, b, server)
		return
	}
	if h.last != nil && slices.ContainsFunc(b.tokens, func(id string) bool { return slices.Contains(h.last.home.revoked, id) }) {
		h.note("a revocation after a copy, and its restore")
	}
	before := m.rows()
	writes, err := h.supervise(m, b, server)
	// Every starting server answers a question that it finds, such as the one that came with the copy.
	writes = slices.DeleteFunc(writes, func(name string) bool { return strings.Contains(name, keys.AnswersPrefix) })
	switch {
	case !errors.Is(err, restore.ErrTokensUndecided):
		h.Fatalf("a copy with issued tokens must be refused without a choice: %v", err)
	case !strings.Contains(err.Error(), fmt.Sprintf(" %d issued token", len(b.tokens))):
		h.Fatalf("the refusal must count the tokens %q: %v", b.tokens, err)
	case len(writes) > 0 || !maps.Equal(before, m.rows()):
		h.Fatalf("a refusal for tokens must change nothing: it has sent %q", writes)
	}
	server.Options.IssuedTokens = steptest.Pick(h.Case, "--issued-tokens", copies.RevokeTokens, copies.KeepTokens)
	if server.Options.IssuedTokens == copies.RevokeTokens {
		b.tokens, b.revoked = nil, slices.Concat(b.revoked, b.tokens)
	}
	h.interruptAt = steptest.Pick(h.Case, "interrupted", 0, 0, corerestore.Fencing, corerestore.BackingUp, corerestore.Finished)
	if h.interruptAt != 0 {
		h.note("an interrupted restore of a copy")
		if _, err := h.supervise(m, b, server); err == nil {
			h.Fatalf("the restore must have been interrupted while %s", h.interruptAt)
		}
		h.interruptAt, server.Options.IssuedTokens = 0, ""
		if steptest.Pick(h.Case, "its metastore is lost too", false, true) {
			m.stores = h.emptyMetastore().stores
		}
	}
	h.mustServe(m, b, server)
}

var namedConsent = regexp.MustCompile(`--accept-loss=` + restore.GenerationWord + `(\d+)`)

// followRefusal requires that a server's --accept-loss does not count, and gives it the value that the refusal names.
func (h *history) followRefusal(m *modelMetastore, b *modelBucket, server *Config) {
	h.note("a later loss, with --accept-loss left in the unit")
	_, err := h.supervise(m, b, *server)
	named := namedConsent.FindStringSubmatch(fmt.Sprint(err))
	if named == nil {
		h.Fatalf("--accept-loss must not accept a later loss, and the refusal must name the remedy: %v", err)
	}
	generation, err := strconv.ParseUint(named[1], 10, 32)
	h.must(err)
	server.Options.AcceptLoss, server.Options.AcceptLossOf = false, uint32(generation)
}

// aside returns another history, with a replica of production's bucket. Production goes on as it is.
func (h *history) aside() (*history, *modelBucket) {
	aside := newHistory(h.t, h.Case)
	aside.note, aside.stream, aside.last = h.note, h.stream, h.last
	var replica modelBucket
	h.Locked(func() {
		replica = *h.last.home
		replica.objects = maps.Clone(replica.objects)
	})
	replica.name, replica.isReplica = "replica", true
	return aside, &replica
}

// restoreReplica loses the bucket with the metastore. Later the replica is the cluster's own bucket.
func (h *history) restoreReplica() {
	h.append()
	aside, replica := h.aside()
	defer func() { aside.end(true) }()
	h.revokeToken()
	h.note("a restored replica")
	aside.restore(replica, h.last)
	aside.takeOver()
}

// loseAgain loses the metastore and a log object several times, and never removes --accept-loss in between, unless
// a server on a directory serves without it.
func (h *history) loseAgain() {
	h.stop()
	aside, b := h.aside()
	defer func() { aside.end(true) }()
	aside.restore(b, h.last)
	var flags restore.Options
	flags.AcceptLoss = true
	for range 3 {
		if !aside.last.shared && steptest.Pick(h.Case, "the flag is removed", false, false, true) {
			aside.start(aside.last, b)
			flags.AcceptLoss, flags.AcceptLossOf = true, 0
		}
		aside.loseLogObject()
		m := aside.emptyMetastore()
		server := Config{Restore: true, TakeOver: !m.shared && steptest.Pick(h.Case, "--take-over", true, false), Options: flags}
		if b.hasLeftFlag || flags.AcceptLossOf != 0 {
			aside.followRefusal(m, b, &server)
		} else {
			h.note("a loss at hand, with --accept-loss")
		}
		aside.mustServe(m, b, server)
		flags = server.Options
	}
	aside.end(true)
	aside.mustServe(aside.emptyMetastore(), b, Config{Restore: true, Options: flags}) // Without a loss, the flag refuses nothing.
}

// loseLogObject kills the server, and damages the only object that has a new token.
func (h *history) loseLogObject() {
	b, id := h.last.home, "lost"
	h.commit(core.Put(keys.Token(id), format.Token{Hash: id}.Encode()))
	h.end(true)
	h.Locked(func() {
		for key, object := range b.objects {
			if strings.Contains(key, keys.LogsPrefix) && strings.Contains(object, keys.Token(id)) {
				b.objects[key] = "damaged"
			}
		}
	})
}
