package core

// Unproven is how far a wall clock has jumped forward with nothing to vouch for it, as over a reboot without a time
// service. The machine may have been off for so long, or the clock may be wrong. The zero value is no jump.
type Unproven struct {
	Lead  Ms `json:"lead_ms"`  // the sum of the jumps
	Since Ms `json:"since_ms"` // the clock's reading after the last one
}

// Within returns how much of the time from an age ago until now is unproven. Retention and reads add that to a policy.
// Once the clock has run for the whole age, it is 0.
func (u Unproven) Within(now, age Ms) Ms {
	if now-age >= u.Since {
		return 0
	}
	return u.Lead
}
