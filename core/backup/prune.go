package backup

import (
	"slices"

	"nova/core"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// prune deletes from one store what no restore will read: backups older than the kept ones, holds that have
// ended, parts that can never get a manifest, and log objects that the kept backups cover. What it
// fails to delete waits for a later prune.
//
// Invariant: no manifest lacks its parts while its backup could be among the kept ones. A manifest may land
// at any later time, and two without parts would replace the backups that restore. So only the keeper
// that has given a backup up knows that its parts can go early.
type prune struct {
	step     pruneStep
	calls    fanout.Calls
	list     List        // of this store alone
	failed   keys.Backup // that can never get a manifest, or zero
	prefix   int         // index into prunedPrefixes
	after    string
	page     []core.Item // immutable
	more     bool
	dead     []string // immutable
	history  History
	covered  string  // the last log object so far that the backups cover. Checks and restores need its stamp and term.
	replaced string  // the one that was covered before
	askedAt  core.Ms // when the page was asked for
	cursor   logCursor
	finished bool // nothing has failed
}

// logCursor is what one prune of a store leaves for the next. In a versioned bucket, a listing of the
// log from its start passes the delete markers of all earlier prunes. Once that is slow, most prunes
// resume instead. The others find the objects that have landed late.
type logCursor struct {
	deleted string // the log was deleted up to this key
	resumes int    // prunes that still begin there
}

const (
	slowListing   = core.Ms(1000)
	resumedPrunes = 50
)

// begin returns the key after which a prune lists the log.
func (c *logCursor) begin() string {
	if c.resumes == 0 {
		return ""
	}
	c.resumes--
	return c.deleted
}

type pruneStep uint8

const (
	pruneListBackups pruneStep = iota
	pruneListPage
	pruneDeletePage
)

// prunedPrefixes has manifests first: a backup that has one is whole.
var prunedPrefixes = [...]string{keys.ManifestsPrefix, keys.PartsPrefix, keys.LogsPrefix}

// run reports whether the prune has ended. Oldest is the oldest kept backup, or zero.
func (p *prune) run(t core.Turn, e *core.Env, store core.Store, oldest keys.Backup) bool {
	for {
		switch core.AtStep(&t, p.step) {
		case pruneListBackups:
			if listed := p.list.RunWith(t, &e.Dials, []core.Store{store}); !listed || p.list.Answered == 0 {
				return listed
			}
			p.step = pruneListPage
		case pruneListPage:
			page, v := p.calls.One(t, func() core.Op {
				p.askedAt = t.Now
				return core.List(store, prunedPrefixes[p.prefix], p.after, e.Dials.Limit(listPage))
			})
			if prunedPrefixes[p.prefix] == keys.LogsPrefix && p.after == "" && t.Now-p.askedAt >= slowListing {
				p.cursor.resumes = resumedPrunes
			}
			if v != core.Done {
				return v == core.Again
			}
			p.page, p.more, p.step = page.Items, page.More, pruneDeletePage
			p.dead = p.condemn(oldest)
		case pruneDeletePage:
			_, v := p.calls.All(t, len(p.dead), func(i int) core.Op { return core.Delete(core.Obj{Store: store, Key: p.dead[i]}) })
			if v != core.Done {
				return v == core.Again
			}
			p.cursor.deleted = max(p.cursor.deleted, p.replaced)
			p.step, p.finished = pruneListPage, !p.nextPage(oldest)
			if p.finished {
				return true
			}
		}
	}
}

// nextPage reports whether there is another page to list. The log of the window is not listed.
func (p *prune) nextPage(oldest keys.Backup) bool {
	if p.more && len(p.page) > 0 {
		p.after = p.page[len(p.page)-1].Key
		return prunedPrefixes[p.prefix] != keys.LogsPrefix || p.after < keys.LogEnd(oldest.Generation, oldest.Rev)
	}
	p.prefix, p.after = p.prefix+1, ""
	if p.prefix == len(prunedPrefixes) {
		return false
	}
	if prunedPrefixes[p.prefix] == keys.LogsPrefix {
		p.after = p.cursor.begin()
	}
	return true
}

// condemn returns the keys of the page that may go. Keys that Nova does not make stay. A store that
// has missed the retained backups keeps its newest, and the log since.
func (p *prune) condemn(oldest keys.Backup) (dead []string) {
	kept := oldest.Manifest()
	unfinished := func(b keys.Backup) bool {
		return b == p.failed || b.Manifest() < kept && !slices.Contains(p.list.Backups, b)
	}
	if own := p.list.Backups; len(own) > 0 && own[0].Manifest() < oldest.Manifest() {
		oldest = own[0]
	}
	for _, item := range p.page {
		if _, err := keys.ParseManifest(item.Key); err == nil && item.Key < oldest.Manifest() {
			dead = append(dead, item.Key)
		}
		if h, err := keys.ParseHold(item.Key); err == nil && len(p.list.Backups) > 0 && p.isOver(h) {
			dead = append(dead, item.Key)
		}
		if b, _, err := keys.ParsePart(item.Key); err == nil && (b.Manifest() < oldest.Manifest() || unfinished(b)) {
			dead = append(dead, item.Key)
		}
		if _, _, err := keys.ParseLog(item.Key); err == nil && item.Key < keys.LogEnd(oldest.Generation, oldest.Rev) {
			replaced := item.Key
			if !p.history.Void(item.Key) {
				replaced, p.covered = p.covered, item.Key
				p.replaced = replaced
			}
			if replaced != "" {
				dead = append(dead, replaced)
			}
		}
	}
	return dead
}

// isOver reports whether a hold has ended, or is too long. The newest backup is old while backups fail, so the
// auditor's clock must find the hold too long as well. An announcement stays until a later backup is whole: it
// sorts after its manifest, so a listing could miss both if that replaced it.
func (p *prune) isOver(h keys.Hold) bool {
	if h == announcement(h.Backup) {
		return h.Backup == p.failed || h.Backup.Manifest() < p.list.Backups[0].Manifest()
	}
	newest := p.list.Backups[0].Began
	return h.Until <= newest || h.Until > max(newest, p.askedAt)+LongestHold
}
