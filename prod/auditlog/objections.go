package auditlog

// Objections is the jobs of an auditor to which its guard has a lasting objection.
type Objections struct {
	Jobs    int         `json:"jobs"`
	Refused bool        `json:"refused"` // their mutations were not sent
	First   []Objection `json:"first"`   // one for each of a few kinds; immutable
}

// Objection is the last objection to one job.
type Objection struct {
	Text     string `json:"text"`
	Incident string `json:"incident,omitempty"` // the name of a file for this kind of objection
	Alike    int    `json:"alike,omitempty"`    // further jobs of its duty that meet the same rule
}

// SetObjections replaces the objections on the first page.
func (d *Log) SetObjections(all Objections) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.objections, d.changed = all, true
}
