// Package s2name has the S2 API's rules for the names of basins and streams.
package s2name

import (
	"errors"
	"fmt"
	"unicode/utf8"
)

// CheckBasin says why no basin can have a name.
func CheckBasin(name string) error {
	if len(name) < 8 || len(name) > 48 {
		return fmt.Errorf("the basin's name %.60q has %d bytes: it must have 8 to 48", name, len(name))
	}
	for _, c := range []byte(name) {
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' {
			return fmt.Errorf("the basin's name %q may have lowercase letters, digits and hyphens only", name)
		}
	}
	if name[0] == '-' || name[len(name)-1] == '-' {
		return fmt.Errorf("the basin's name %q must not begin or end with a hyphen", name)
	}
	return nil
}

// CheckStream says why no stream can have a name.
func CheckStream(name string) error {
	switch {
	case name == "":
		return errors.New("the stream's name is empty")
	case name == "." || name == "..":
		return fmt.Errorf("the stream's name must not be %q: in a URL that is a folder", name)
	case len(name) > 512:
		return fmt.Errorf("the stream's name has %d bytes: at most 512 are allowed", len(name))
	case !utf8.ValidString(name):
		return fmt.Errorf("the stream's name %q is not UTF-8", name)
	}
	return nil
}
