package status

import (
	"slices"

	"nova/core"
	"nova/prod/daemon"
)

// unservedClasses lists the storage classes that no living star has, if any star lives.
func unservedClasses(stars []daemon.Node) []string {
	unserved := []string{}
	for class := range core.Class(core.Classes) {
		if !slices.ContainsFunc(stars, func(n daemon.Node) bool { return n.Alive && slices.Contains(n.Classes, class.String()) }) {
			unserved = append(unserved, class.String())
		}
	}
	if len(unserved) == core.Classes {
		return []string{}
	}
	return unserved
}
