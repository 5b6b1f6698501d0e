package law

import "slices"

// CheckChanged is Check for a world that is known in part, where many breaches exist only because
// something is unknown. It returns the breaches of changes that were wrong in themselves, and those
// of the settled objects that the changes can have affected.
func (j *Judge) CheckChanged() []Breach {
	j.flushStreams()
	groups := slices.Clone(j.dirtyGroups)
	j.judgeDirty()
	found := j.transient
	j.transient = nil
	for _, g := range groups {
		found = append(found, j.standing[g]...)
	}
	return sorted(found)
}
