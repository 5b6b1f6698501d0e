package host

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"nova/core"
	"nova/core/keys"
	"nova/core/mirror"
	"nova/prod/cluster"
	"nova/prod/restore"
)

// What a run notes in ledger.drawn when it restores a copy.
const (
	copyWithRevoked = "a restored copy has a token that was revoked since"
	tokensKept      = "--issued-tokens keep"
	tokensRevoked   = "--issued-tokens revoke"
)

var causesInCopies = []string{copyWithRevoked, tokensKept, tokensRevoked}

// restoreAndChoose restores the copy as an operator would, who chooses for its tokens only after a refusal.
func (m *mirrored) restoreAndChoose(config cluster.Config) (restore.Restored, error) {
	o, before := restore.Options{FromCopy: true}, m.contents()
	report, err := restore.Restore(context.Background(), config, o)
	counted := report.UndecidedTokens
	if errors.Is(err, restore.ErrTokensUndecided) {
		if !slices.Equal(before, m.contents()) {
			m.r.s.blame("the refusal of a copy with tokens has changed it, or the metastore")
		}
		o.IssuedTokens = pick(newRand(m.r.seed, 76), mirror.KeepTokens, mirror.RevokeTokens)
		report, err = restore.Restore(context.Background(), config, o)
	}
	if err != nil {
		return report, err
	}
	if !report.Origin.IsCopy || report.Origin.At == 0 || report.Origin.Tokens != o.IssuedTokens {
		m.r.s.blame(fmt.Sprintf("a copy is restored with the choice %q, and reported as %+v", o.IssuedTokens, report.Origin))
	}
	m.judgeTokens(o.IssuedTokens, counted)
	return report, nil
}

// contents returns the keys of the copy's objects and of its metastore's rows.
func (m *mirrored) contents() (all []string) {
	m.s.locked(func() {
		for _, o := range m.objects() {
			all = append(all, o.Key)
		}
		m.s.world.Meta.Range("", "\xff", func(row core.Row) bool {
			all = append(all, row.Key)
			return true
		})
	})
	return all
}

// judgeTokens requires that a restored copy has tokens only if the operator has kept them. These must be as clients
// knew them when the copy began, or newer, and as many as the refusal has counted.
func (m *mirrored) judgeTokens(choice mirror.Tokens, counted int64) {
	restored := map[string]string{}
	m.s.locked(func() {
		from, end := keys.TokensRange()
		m.s.world.Meta.Range(from, end, func(row core.Row) bool {
			restored[row.Key] = row.Val
			return true
		})
	})
	l := m.r.told
	m.r.s.locked(func() {
		l.drawn[tokensRevoked] = l.drawn[tokensRevoked] || choice == mirror.RevokeTokens
		if choice != mirror.KeepTokens {
			if len(restored) > 0 {
				l.sayf("a copy is restored with the choice %q, and has %d issued tokens", choice, len(restored))
			}
			return
		}
		l.drawn[tokensKept] = true
		if int64(len(restored)) != counted {
			l.sayf("the refusal of a copy has counted %d tokens, and %d are restored", counted, len(restored))
		}
		for _, key := range slices.Sorted(maps.Keys(l.rows)) {
			if !strings.HasPrefix(key, keys.Token("")) {
				continue
			}
			versions := l.rows[key]
			fits := func(v version) bool { return v.from >= m.toldOf[key] && v.val == restored[key] }
			if !slices.ContainsFunc(versions, fits) {
				l.sayf("row %s is %q in a restored copy, and a client was told of a later value before the copy began", key, restored[key])
			}
			if restored[key] != "" && absent(versions[len(versions)-1]) {
				l.drawn[copyWithRevoked] = true
			}
		}
	})
}

// leftInUnit draws what the restore of a copy may have left among the flags. A restore from the cluster's own bucket
// must ignore it: see ledger.follow.
func (r *run) leftInUnit() mirror.Tokens { return pick(newRand(r.seed, 77), "", mirror.RevokeTokens) }

// checkOwnBucket requires that a restore has not taken the cluster's own bucket for a copy.
func (r *run) checkOwnBucket(report *restore.Restored) {
	if report.Origin != (mirror.Origin{}) {
		r.s.blame(fmt.Sprintf("a restore takes the cluster's own bucket for %+v", report.Origin))
	}
}
