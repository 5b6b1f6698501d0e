package api

import (
	"net/http"

	"nova/prod/s2"
)

// DefaultLocation is the name of the cluster's location unless Config.Location gives another.
const DefaultLocation = "nova"

func (h *handler) location() s2.Location {
	return s2.Location{
		Name: h.Location, IsPrivate: true,
		StorageClasses: []s2.StorageClass{s2.Standard, s2.Express}, DefaultStorageClass: *s2.DefaultStreamConfig().StorageClass,
	}
}

// checkLocation refuses any location but the cluster's. nil asks for the default.
func (h *handler) checkLocation(name *string) error {
	if name != nil && *name != h.Location {
		return s2.Errorf(s2.CodeInvalid, "there is no location %q: this cluster's only one is %q (the servers' --location)", *name, h.Location)
	}
	return nil
}

// authorizeAccount refuses a request unless its sender may do an operation that names no resource.
func (h *handler) authorizeAccount(r *http.Request, op s2.Op) error {
	rights, err := h.Authenticate(r)
	if err != nil {
		return err
	}
	return rights.Check("", "", op)
}

func (h *handler) listLocations(w http.ResponseWriter, r *http.Request) error {
	return h.answerFound(w, r, []s2.Location{h.location()}, h.authorizeAccount(r, s2.OpListLocations))
}

func (h *handler) defaultLocation(w http.ResponseWriter, r *http.Request) error {
	return h.answerFound(w, r, h.location(), h.authorizeAccount(r, s2.OpGetDefaultLocation))
}

// setDefaultLocation has nothing to store: the only location is the default.
func (h *handler) setDefaultLocation(w http.ResponseWriter, r *http.Request) error {
	if err := h.authorizeAccount(r, s2.OpSetDefaultLocation); err != nil {
		return err
	}
	var name s2.LocationName
	if err := h.decode(r, false, &name); err != nil {
		return err
	}
	return h.answerFound(w, r, h.location(), h.checkLocation(new(string(name))))
}
