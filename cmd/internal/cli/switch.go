package cli

// ParseSwitch reads the value of a flag that is on or off, in each spelling that a flag of type bool takes.
func ParseSwitch(text string) (on bool, _ error) {
	word, err := rewriteBool(text)
	return word == "true", err
}
