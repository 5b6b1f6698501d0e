package status

import (
	"slices"

	"nova/core"
	"nova/prod/admin"
)

// unservedClasses lists the storage classes that no living star has, if any star lives.
func unservedClasses(stars []admin.Node) []string {
	unserved := []string{}
	for class := range core.Class(core.Classes) {
		if !slices.ContainsFunc(stars, func(n admin.Node) bool { return n.Alive && slices.Contains(n.Classes, class.String()) }) {
			unserved = append(unserved, class.String())
		}
	}
	if len(unserved) == core.Classes {
		return []string{}
	}
	return unserved
}
