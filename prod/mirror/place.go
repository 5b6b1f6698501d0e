package mirror

import "strings"

// Shown returns the place of a copy as commands take it. The place of a directory, by which the history knows
// it, is its folder of objects, while --to and --data name the folder above.
func Shown(place string) string {
	if strings.HasPrefix(place, "directory ") {
		return strings.TrimSuffix(place, "/objects")
	}
	return place
}
