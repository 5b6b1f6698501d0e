package law

import (
	"fmt"
	"strings"

	"nova/core"
	"nova/core/format"
	"nova/core/keys"
)

// fact is one metastore row. What the row says is entered with the stream, chain or
// group that it is about. When the row changes or goes, it is read a second time to
// take all of that back.
type fact struct {
	row core.Row
	bad []Breach // of the row alone: it does not decode, or stands in a wrong shard
}

func (f *fact) refuse(law Law, what string) {
	f.bad = append(f.bad, Breach{law, f.row.Key, what})
}

// check refuses a row that did not parse or decode. It reports whether err is nil.
func (f *fact) check(err error) bool {
	if err != nil {
		f.refuse(0, err.Error())
	}
	return err == nil
}

func (j *Judge) putRow(row core.Row) {
	j.evaluated(0)
	old := j.rows[row.Key]
	if old == nil {
		j.rowChanged(core.Row{Version: core.Version{Key: row.Key}}, row)
		f := &fact{row: row}
		j.rows[row.Key] = f
		j.enter(f, true)
		return
	}
	j.rowChanged(old.row, row)
	if old.row.Val == row.Val && !strings.HasPrefix(row.Key, "due/orphan/") {
		old.row.Rev = row.Rev // the same value says nothing new; only an intent's revision has a meaning
		return
	}
	f := &fact{row: row}
	j.rows[row.Key] = f
	if strings.HasPrefix(row.Key, "due/denorm/") {
		// Add the new marker before the old one goes: a slot that both name must never look
		// free in between.
		j.enter(f, true)
		j.enter(old, false)
		return
	}
	j.enter(old, false)
	j.enter(f, true)
}

func (j *Judge) dropRow(key string) {
	if f := j.rows[key]; f != nil {
		j.rowChanged(f.row, core.Row{Version: core.Version{Key: key}})
		j.enter(f, false)
		delete(j.rows, key)
	}
}

func (j *Judge) rowChanged(was, is core.Row) {
	if bs, ok := monotone(was, is); ok {
		j.evaluated(5)
		j.transient = append(j.transient, bs...)
	}
	judgeAsks := j.hearsAsks && is.Rev != 0
	switch head, _, _ := strings.Cut(is.Key, "/"); head {
	case "trim":
		if judgeAsks {
			j.judgeTrim(was, is)
		}
	case "stream":
		if judgeAsks {
			j.judgeTombstone(was, is)
		}
		j.followTeardown(was, is)
	case "star", "mint": // these rows say which epochs a live star writes to
		for _, c := range j.chains {
			if c.settleMarkers > 1 {
				j.markChain(c)
			}
		}
	}
}

// enter adds what a row says to the judge's streams, chains and groups, or, with add
// false, takes it back. So do all functions whose names begin with enter.
func (j *Judge) enter(f *fact, add bool) {
	f.bad = nil
	j.enterByKey(f, add)
	if !add {
		f.bad = nil
		if len(j.standing) > 0 {
			delete(j.standing, f)
		}
		return
	}
	if len(f.bad) > 0 {
		j.standing[f] = f.bad
	}
}

func (j *Judge) enterByKey(f *fact, add bool) {
	key := f.row.Key
	head, _, _ := strings.Cut(key, "/")
	var err error
	switch head {
	case "chain":
		j.enterChain(f, add)
	case "stream", "trim", "writer":
		j.enterStream(f, head, add)
	case "name":
		j.enterName(f, add)
	case "producer":
		j.enterProducer(f, add)
	case "ref":
		j.enterRef(f, add)
	case "due", "sched":
		j.enterDue(f, add)
	case "park":
		j.enterParked(f, add)
	case "empty":
		_, err = keys.ParseEmptyHint(key)
		f.check(err)
	case "mint":
		_, _, err = keys.ParseMint(key)
		if f.check(err) {
			_, err = format.DecodeNumber(f.row.Val)
			f.check(err)
		}
	case "restore":
		j.enterRestore(f, add)
	case "change", keys.StampKey: // The rows that these copy are judged.
	case "gone":
		j.enterDecommission(f, add)
	case "counter", "generation", keys.ErasedKey:
		j.enterNumber(f, add)
	case keys.ClusterKey:
		if key != keys.ClusterKey {
			f.refuse(0, "no row of nova has this key")
		}
		_, err = format.DecodeMembership(f.row.Val)
		f.check(err)
	case "late":
		if _, err = keys.ParseLate(key); f.check(err) {
			_, err = format.DecodeIntent(f.row.Val)
			f.check(err)
		}
	case "damage":
		f.check(decodeDamage(f.row))
	case "scrub":
		if _, err = keys.ParseScrub(key); f.check(err) {
			_, err = format.DecodeScrubProgress(f.row.Val)
			f.check(err)
		}
	case "source", "unchecked", "checked":
		f.check(decodeSource(head, f.row))
	case "basin":
		if _, err = keys.ParseBasin(key); f.check(err) {
			_, err = format.DecodeBasin(f.row.Val)
			f.check(err)
		}
	case "token":
		if _, err = keys.ParseToken(key); f.check(err) {
			_, err = format.DecodeToken(f.row.Val)
			f.check(err)
		}
	case keys.RevocationKey:
		if key != keys.RevocationKey {
			f.refuse(0, "no row of nova has this key")
		}
	case "star":
		if _, err = keys.ParseStar(key); f.check(err) {
			_, err = format.DecodeStar(f.row.Val)
			f.check(err)
		}
	default:
		f.check(parseOther(head, key))
	}
}

// enterNumber reads the rows that hold one number for the whole cluster.
func (j *Judge) enterNumber(f *fact, add bool) {
	n, err := format.DecodeNumber(f.row.Val)
	f.check(err)
	switch f.row.Key {
	case keys.CounterEpoch, keys.GenerationKey, keys.ErasedKey, keys.StreamCounter(n):
	default:
		f.refuse(0, "no row of nova has this key")
		return
	}
	if f.row.Key != keys.GenerationKey {
		return
	}
	if j.generation = 0; add && err == nil {
		j.generation = n
	}
	for _, g := range j.groups {
		j.markGroup(g)
	}
}

// parseOther parses the keys of rows whose values no law reads.
func parseOther(head, key string) (err error) {
	switch head {
	case "auditor":
		if _, err = keys.ParsePause(key); err != nil {
			_, err = keys.ParseAuditor(key)
		}
	case "notice":
		if key != keys.Notices {
			_, err = keys.ParseNotice(key)
		}
	case "diary":
		_, _, err = keys.ParseDiary(key)
	case "lease":
		switch {
		case strings.HasPrefix(key, "lease/stream/"):
			_, err = keys.ParseStreamLease(key)
		case strings.HasPrefix(key, "lease/chain/"):
			_, _, err = keys.ParseChainLease(key)
		default:
			_, _, err = keys.ParseSettleClaim(key)
		}
	default:
		err = fmt.Errorf("%w: leave it and report it", keys.ErrKey)
	}
	return err
}

func (j *Judge) enterChain(f *fact, add bool) {
	star, epoch, part, err := keys.ParseChain(f.row.Key)
	if !f.check(err) {
		return
	}
	c := j.chain(star, epoch)
	j.markChain(c)
	switch part {
	case keys.PartConst:
		enterValue(f, add, &c.consts, format.DecodeChainConst)
		c.recount()
	case keys.PartHead:
		enterValue(f, add, &c.head, format.DecodeChainHead)
	case keys.PartTrim:
		enterValue(f, add, &c.trim, format.DecodeChainTrim)
		return
	}
	// Constants and head say which slots are still to be absorbed.
	j.markWaitingAcks(c)
}

// enterDecommission reads the irrevocable record of a star, which all of its chains depend on.
func (j *Judge) enterDecommission(f *fact, add bool) {
	star, err := keys.ParseDecommission(f.row.Key)
	if !f.check(err) {
		return
	}
	v, err := format.DecodeDecommission(f.row.Val)
	f.check(err)
	if delete(j.decommissions, star); add {
		j.decommissions[star] = value[format.Decommission]{present: true, damaged: err != nil, v: v}
	}
	for _, c := range j.chains {
		if c.id.star == star {
			j.markChain(c)
		}
	}
}
