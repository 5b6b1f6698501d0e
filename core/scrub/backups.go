package scrub

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/backup"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// logPage is how many objects of the change log one batch has. A prune may delete the rest meanwhile.
const logPage = 64

// Needs reports whether a restore from one of some backups needs an object of a backup or of the change log.
func Needs(backups []keys.Backup, key string) bool {
	of, _, notPart := keys.ParsePart(key)
	_, _, notLog := keys.ParseLog(key)
	return slices.ContainsFunc(backups, func(b keys.Backup) bool {
		isPart := notPart == nil && of == b
		isLaterLog := notLog == nil && key >= keys.LogEnd(b.Generation, b.Rev)
		return key == b.Manifest() || isPart || isLaterLog
	})
}

// backupWalk goes through the backups that a restore may begin from, and through the change log from the older
// one until the walk began. It saves no position, since all of these are replaced within minutes.
type backupWalk struct {
	step   backupStep
	calls  fanout.Calls
	list   backup.List
	read   backup.Read
	oldest keys.Backup
	unread []keys.Backup // immutable
	after  string        // the last object of the log that was listed
	end    string        // of the log that is checked
	page   batch         // of the log, whose names are read
	named  int           // objects of page whose names are in links
	links  []backup.Link // immutable
}

type backupStep uint8

const (
	backupsReadRevision backupStep = iota
	backupsList
	backupsReadManifest
	backupsListLog
	backupsReadNames
)

func (w *backupWalk) next(t core.Turn, e *core.Env) (*batch, core.Verdict) {
	stores := e.Stores.ByClass[core.Standard]
	for {
		switch core.AtStep(&t, w.step) {
		case backupsReadRevision:
			reply, v := w.calls.One(t, core.ReadRevision)
			if v != core.Done {
				return nil, v
			}
			w.end, w.step = keys.LogEnd(e.Generation, reply.Rev), backupsList
		case backupsList:
			if !w.list.RunWith(t, &e.Dials, stores) {
				return nil, core.Working
			}
			answered, backups := w.list.Answered, w.list.Restorable()
			w.list = backup.List{}
			switch {
			case answered == 0:
				return nil, core.Again
			case len(backups) == 0: // nova status says so.
				return &batch{last: true}, core.Done
			}
			w.oldest = backups[len(backups)-1]
			w.unread, w.after, w.step = backups, keys.LogEnd(w.oldest.Generation, w.oldest.Rev), backupsReadManifest
		case backupsReadManifest:
			b := w.unread[0]
			manifest, v := w.read.Manifest(t, stores, b)
			if v == core.Working {
				return nil, v
			}
			if v == core.Again { // The backup may have been replaced before the next try.
				w.step = backupsList
				return nil, v
			}
			// A manifest that is missing or damaged has no parts, and its own check reports it.
			found := &batch{suspects: []object{{key: b.Manifest(), stores: stores}}, objects: 1 + int64(manifest.Parts), bytes: manifest.Bytes}
			for i := range manifest.Parts {
				found.suspects = append(found.suspects, object{key: b.Part(i), stores: stores})
			}
			w.unread = w.unread[1:]
			if len(w.unread) == 0 {
				w.step = backupsListLog
			}
			return found, core.Done
		case backupsListLog:
			pages, answered := w.calls.Run(t, len(stores), func(i int) core.Op {
				return core.List(stores[i], keys.LogsPrefix, w.after, e.Dials.Limit(logPage))
			})
			switch {
			case !answered:
				return nil, core.Working
			case !slices.ContainsFunc(pages, func(r core.Reply) bool { return r.Outcome == core.OK }):
				return nil, core.Again
			}
			w.page, w.named, w.links, w.step = *w.takeLog(pages, stores), 0, nil, backupsReadNames
		case backupsReadNames:
			if w.named == len(w.page.suspects) {
				w.step = backupsListLog
				return w.withHoles(stores), core.Done
			}
			key := w.page.suspects[w.named].key
			log, v := w.read.Log(t, stores, key) // One that cannot be read has no names, and its own check reports it.
			if v == core.Working {
				return nil, v
			}
			w.links, w.named = slices.Concat(w.links, backup.LinksIn(key, &log, w.oldest)), w.named+1
			return nil, core.Done
		}
	}
}

// takeLog merges a page of each store, as far as all of them reach.
func (w *backupWalk) takeLog(pages []core.Reply, stores []core.Store) *batch {
	var items []core.Item
	w.after = w.end
	for _, page := range pages {
		items = append(items, page.Items...)
		if n := len(page.Items); page.More && n > 0 {
			w.after = min(w.after, page.Items[n-1].Key)
		}
	}
	slices.SortStableFunc(items, func(a, b core.Item) int { return strings.Compare(a.Key, b.Key) })
	found := &batch{last: w.after == w.end}
	for _, item := range slices.CompactFunc(items, func(a, b core.Item) bool { return a.Key == b.Key }) {
		if _, _, err := keys.ParseLog(item.Key); err == nil && item.Key <= w.after {
			found.suspects = append(found.suspects, object{key: item.Key, stores: stores})
			found.objects, found.bytes = found.objects+1, found.bytes+item.Size
		}
	}
	return found
}

// withHoles returns the page of the log, and suspects also the objects that it names but lacks.
func (w *backupWalk) withHoles(stores []core.Store) *batch {
	found, listed := w.page, make([]string, len(w.page.suspects))
	for i := range listed {
		listed[i] = found.suspects[i].key
	}
	for _, key := range backup.Unlisted(listed, w.links) {
		found.suspects = append(slices.Clip(found.suspects), object{key: key, stores: stores})
	}
	return &found
}
