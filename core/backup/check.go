package backup

import (
	"slices"
	"strings"

	"nova/core"
	"nova/core/internal/fanout"
	"nova/core/keys"
)

// Finding says why a process must not work on its metastore.
type Finding uint8

// The findings.
const (
	Sound      Finding = iota
	Superseded         // a restore has begun a later generation
	SetBack            // the metastore lacks something that was acted on
	Forked             // another metastore has taken a term: a copy of this one, or a later state of it
)

func (f Finding) String() string {
	switch f {
	case Superseded:
		return "a restore has replaced this metastore"
	case SetBack:
		return "the metastore is older than the buckets"
	case Forked:
		return "a copy of this metastore, or a later state of it, has taken over the buckets"
	default:
		return "the metastore matches the buckets"
	}
}

// Depth says how much a Check compares. Each depth includes those before it. Only standard stores
// have more than generations.
type Depth uint8

// The depths.
const (
	CheckGeneration Depth = iota // no later generation has begun, and no other metastore has a term
	CheckLog                     // the metastore has the newest stamp of the log
	CheckRows                    // and the rows of a backup that a full metastore could not stamp; for a start
)

// Check compares the metastore with one store. etcd's revision proves nothing, because the restore
// of a snapshot can raise it. The revision of a row stays as it was.
//
// Done: Finding is the result. Again: something gave no answer.
type Check struct {
	step         checkStep
	calls        fanout.Calls
	confirmation confirmation
	stamp, term  int64       // as read last
	logged       []core.Item // the log from the stamp on; immutable

	list    List
	read    Read
	backups []keys.Backup // that are newer than the stamp; the first is being compared; immutable
	claimed int64         // the highest revision of a backup, whole or only announced
	parts   uint32
	part    uint32
	rows    []core.Row // of the part; immutable
	from    string     // where the scan goes on

	// Term is the newest term that is known to be the metastore's. A host passes it on from one check
	// to the next, which then confirms without asking the metastore.
	Term int64

	Confirmed  core.Ms // when the store was asked that has passed CheckGeneration; 0: it has not
	Finding    Finding
	Question   core.Ms // when a restore last asked in this store who is alive; 0: none asks
	Unreadable string  // the object of a proposed term, if it was listed and is missing or damaged
}

type checkStep uint8

const (
	checkListGenerations checkStep = iota
	checkListBackups
	checkReadStamp
	checkListLog
	checkReadStampAgain
	checkChooseBackup
	checkReadRevision
	checkReadManifest
	checkReadPart
	checkCompareRows
	checkDone
)

// Step runs the check for the generation of e.
func (c *Check) Step(t core.Turn, e *core.Env, store core.Store, depth Depth) core.Verdict {
	if !isStandard(e, store) {
		depth = CheckGeneration
	}
	for {
		switch core.AtStep(&t, c.step) {
		case checkListGenerations:
			v := c.confirmation.run(t, e, store, c.Term)
			c.Question, c.Finding, c.Unreadable = c.confirmation.question, c.confirmation.finding, c.confirmation.unreadable
			if v != core.Done || c.Finding != Sound {
				return v
			}
			c.Confirmed, c.Term = c.confirmation.asked, max(c.Term, c.confirmation.newest)
			c.step = [...]checkStep{checkDone, checkReadStamp, checkListBackups}[depth]
		case checkListBackups: // Before the stamp is read, so that no stamped backup is newer.
			if !c.list.RunWith(t, &e.Dials, []core.Store{store}) {
				return core.Working
			}
			if c.list.Answered == 0 {
				return core.Again
			}
			c.claimed = c.list.highestRev(e.Generation)
			c.backups, c.list, c.step = c.list.Newest(e.Generation), List{}, checkReadStamp
		case checkReadStamp:
			if v := c.readStamp(t); v != core.Done {
				return v
			}
			c.step = checkListLog
		case checkListLog:
			page, v := c.calls.One(t, func() core.Op { return core.List(store, keys.LogsPrefix, keys.Log(e.Generation, c.stamp, 0), listPage) })
			if v != core.Done {
				return v
			}
			c.logged, c.step = page.Items, checkChooseBackup
			if c.lacksLogged(e) {
				c.step = checkReadStampAgain
			}
		case checkReadStampAgain: // The object may be of a change since the first read.
			if v := c.readStamp(t); v != core.Done {
				return v
			}
			if c.step = checkChooseBackup; c.lacksLogged(e) {
				c.step = c.find(SetBack)
			}
		case checkChooseBackup:
			c.step = checkDone
			if c.claimed > c.stamp {
				c.part, c.from, c.step = 0, FirstKey, checkReadRevision
			}
		case checkReadRevision: // Revisions that a backup claims to cover must not be given out again.
			reply, v := c.calls.One(t, core.ReadRevision)
			if v != core.Done {
				return v
			}
			switch {
			case reply.Rev < c.claimed:
				c.step = c.find(SetBack)
			case len(c.backups) > 0 && c.backups[0].Rev > c.stamp:
				c.step = checkReadManifest
			default:
				c.step = checkDone
			}
		case checkReadManifest:
			manifest, v := c.read.Manifest(t, []core.Store{store}, c.backups[0])
			if v == core.Working || v == core.Again {
				return v
			}
			c.parts, c.step = manifest.Parts, c.unlessDamaged(v, checkReadPart)
		case checkReadPart:
			rows, v := c.read.Rows(t, []core.Store{store}, c.backups[0].Part(c.part))
			if v == core.Working || v == core.Again {
				return v
			}
			c.rows, c.step = rows, c.unlessDamaged(v, checkCompareRows)
		case checkCompareRows:
			page, v := c.calls.One(t, func() core.Op { return core.Scan(c.from, c.partEnd(), pageRows(&e.Dials)) })
			if v != core.Done {
				return v
			}
			c.step = c.compare(page)
		case checkDone:
			return core.Done
		}
	}
}

func (c *Check) find(f Finding) checkStep {
	c.Finding = f
	return checkDone
}

func (c *Check) readStamp(t core.Turn) core.Verdict {
	read := [...]string{keys.StampKey, keys.TermKey}
	rows, v := c.calls.All(t, len(read), func(i int) core.Op { return core.Get(read[i]) })
	if v == core.Done {
		c.stamp, c.term = rows[0].Row(keys.StampKey).Rev, termOf(rows[1].Val).Current
	}
	return v
}

func (c *Check) lacksLogged(e *core.Env) bool {
	return slices.ContainsFunc(c.logged, func(item core.Item) bool { return Lacks(e.Generation, c.stamp, c.term, item.Key) })
}

// unlessDamaged goes on with the backup before, if this one cannot be read.
func (c *Check) unlessDamaged(v core.Verdict, next checkStep) checkStep {
	if v == core.Broken {
		c.backups = c.backups[1:]
		return checkChooseBackup
	}
	return next
}

// partEnd is the end of the keys that the part covers.
func (c *Check) partEnd() string {
	if c.part+1 >= c.parts || len(c.rows) == 0 {
		return EndKey
	}
	return c.rows[len(c.rows)-1].Key + "\x00"
}

// compare looks for a row that is not newer than the backup, and that the backup lacks. That row
// was deleted or replaced before the backup, and has returned.
func (c *Check) compare(page *core.Reply) checkStep {
	for _, row := range page.Rows {
		i, found := slices.BinarySearchFunc(c.rows, row.Key, func(r core.Row, key string) int { return strings.Compare(r.Key, key) })
		if Kept(row.Key) && row.Rev <= c.backups[0].Rev && (!found || c.rows[i].Rev != row.Rev) {
			return c.find(SetBack)
		}
	}
	if c.from = nextKey(page, c.from); c.from != "" {
		return checkCompareRows
	}
	if c.from = c.partEnd(); c.from == EndKey {
		return checkDone
	}
	c.part++
	return checkReadPart
}
