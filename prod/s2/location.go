package s2

import "regexp"

// Location is a place where basins can be created. A Nova cluster is one location.
type Location struct {
	Name                string         `json:"name"`
	IsPrivate           bool           `json:"is_private"`
	StorageClasses      []StorageClass `json:"storage_classes"`
	DefaultStorageClass StorageClass   `json:"default_storage_class"`
}

// LocationName is the name of a location, and the body of a request that sets the default one.
type LocationName string

var locationName = regexp.MustCompile(`^[A-Za-z0-9:.-]{1,64}$`)

// Check refuses a name that no location can have.
func (n LocationName) Check() error {
	if !locationName.MatchString(string(n)) {
		return Errorf(CodeInvalid, "%.70q is no name of a location: use 1 to 64 ASCII letters, digits, colons, hyphens and dots", string(n))
	}
	return nil
}
