package story

import (
	"maps"
	"slices"

	"nova/core/keys"
	"nova/core/law"
	"nova/sim"
)

// addPremises adds effects on which the outcome depends, although they touch no subject and are not the job's.
func (s *Story) addPremises(all []*sim.Event, add func(int, *Event)) {
	if s.lead.finding == byObjection {
		return
	}
	addLast := func(why string, fits func(*sim.Event) bool) {
		if i := lastIndex(all, func(e *sim.Event) bool { return e.What == "land" && fits(e) }); i >= 0 {
			add(i, &Event{Verb: "sends", Object: effectName(all[i]), Outcome: outcomeOf(all[i]), Why: why, weight: premiseWeight})
		}
	}
	addLast("the last step of the metastore's check or restore", func(e *sim.Event) bool { return e.Actor == "restorer" })
	if s.lead.finding == byEffect && s.lead.last.Role == "star" {
		addLast("the star's last check of its write lease", func(e *sim.Event) bool {
			return e.Proc == s.lead.last.Proc && e.Step == "serve.rightReadHead"
		})
	}
	if s.lead.finding == byEffect && s.lead.last.Role == "host" { // A process ends only after its gate's last wait.
		addLast("the process's last request for its own work", func(e *sim.Event) bool {
			return e.Proc == s.lead.last.Proc && e.Role != "host"
		})
	}
	if s.Breach.Law == law.Drains {
		for _, queue := range s.waitingQueues(all) {
			addLast("the last search for due markers of "+queue, func(e *sim.Event) bool {
				return e.Role == queue && e.Step == "duty.drainFillPage"
			})
		}
	}
}

// waitingQueues returns the queues of the markers that are subjects, or watch one at the end.
func (s *Story) waitingQueues(all []*sim.Event) []string {
	queues := map[[2]string]string{} // by object and marker
	for _, subject := range s.Subjects {
		if marker, err := keys.ParseDue(subject.Key); err == nil {
			queues[[2]string{"", subject.Key}] = marker.Queue.String()
		}
	}
	for _, e := range all {
		for _, c := range s.watchChanges[e] {
			if c.Begins {
				queues[[2]string{c.Object, c.Marker}] = c.Queue
			} else {
				delete(queues, [2]string{c.Object, c.Marker})
			}
		}
	}
	return slices.Compact(slices.Sorted(maps.Values(queues)))
}
