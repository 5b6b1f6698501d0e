package clients

import (
	"slices"
	"strings"

	"nova/core/keys"
	"nova/core/serve"
	"nova/sim"
)

// subject is what an aimed request is about. Either may be nil.
type subject struct {
	stream *streamState
	star   *sim.Proc
}

// AimAt implements sim.RequestAimer.
func (w *Workload) AimAt(e *sim.Effect) bool {
	var at subject
	if _, isStar := e.Proc.Actor.(*starActor); isStar {
		at.star = e.Proc
	}
	w.addSubject(e.Proc.Sim, &at, e.Op.Key)
	for _, write := range e.Op.Txn {
		w.addSubject(e.Proc.Sim, &at, write.Version.Key)
	}
	if at == (subject{}) || len(w.streams) == 0 {
		return false
	}
	w.due = at
	return true
}

// addSubject adds the stream or the star that a key names, unless the subject has one.
func (w *Workload) addSubject(s *sim.Sim, at *subject, key string) {
	if due, err := keys.ParseDue(key); err == nil && due.Object != "" {
		key = due.Object
	}
	if at.stream == nil {
		if i := slices.IndexFunc(w.streams, func(st *streamState) bool { return isOfStream(key, st.id) }); i >= 0 {
			at.stream = w.streams[i]
		}
	}
	for _, a := range w.stars {
		if at.star == nil && (strings.HasPrefix(key, keys.StarPrefix(a.name)) || key == keys.Star(a.name)) {
			at.star = s.Running(a)
		}
	}
}

func isOfStream(key string, id uint64) bool {
	if strings.HasPrefix(key, "data/") {
		object, err := keys.ParseSettled(key)
		return err == nil && object.Stream == id
	}
	from, end := keys.RefRange(id, 0)
	return from <= key && key < end || key == keys.Stream(id) || key == keys.Writer(id) || key == keys.Trim(id) || key == keys.EmptyHint(id)
}

// MakeAimedRequest implements sim.RequestAimer. It draws one of the things that the run's clients do
// anyway, the rare ones as often as the others.
func (w *Workload) MakeAimedRequest(s *sim.Sim) {
	at, t := w.due, s.Tape()
	if at == (subject{}) {
		return
	}
	w.followLaws(s)
	if at.stream == nil {
		if i := slices.IndexFunc(w.streams, func(st *streamState) bool { return st.leader == at.star && !st.deleted }); i >= 0 {
			at.stream = w.streams[i]
		}
	}
	if at.star == nil {
		at.star = at.stream.leader
	}
	if at.star != nil && !at.star.Alive() {
		at.star = nil
	}
	w.due, w.subject = subject{}, at
	defer func() { w.subject = subject{} }()
	switch i := t.Choose(len(aimedActions) + 1); {
	case !w.cluster.Serves():
		w.askSurvivors(s)
	case i == len(aimedActions):
		w.endEpoch(s, at.star)
	case aimedActions[i] == actionOpen: // At any star.
		w.subject.star = nil
		w.open(s)
	case w.profile.weights[aimedActions[i]] > 0 && (aimedActions[i] != actionDelete || t.Chance(1, 2)):
		actions[aimedActions[i]].do(w, s)
	}
}

// Indices of actions.
const (
	actionAppend = 0
	actionOpen   = 1
	actionServe  = 5
	actionTrim   = 6
	actionDelete = 7
	actionPolicy = 8
	actionTail   = 10
)

var aimedActions = [...]int{actionAppend, actionAppend, actionOpen, actionServe, actionTrim, actionDelete, actionPolicy, actionTail}

// endEpoch makes a star roll.
func (w *Workload) endEpoch(s *sim.Sim, p *sim.Proc) {
	if p != nil {
		s.CountRequest(sim.AskRenew)
		w.askStar(p, serve.Request{Verb: serve.VerbRenew}, &request{})
	}
}
