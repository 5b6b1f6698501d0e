package star

import "fmt"

// RecordsError says which records of which object could not be read.
type RecordsError struct {
	First, Last uint64
	Object      string // "": their loss was accepted, so no object holds them
	Err         error
}

// Error begins with "records FIRST to LAST of ", which nova copy of releases up to 0.9 parses.
func (e *RecordsError) Error() string {
	if e.Object == "" {
		return fmt.Sprintf("records %d to %d of this stream are %v", e.First, e.Last, e.Err)
	}
	return fmt.Sprintf("records %d to %d of %s: %v", e.First, e.Last, e.Object, e.Err)
}

func (e *RecordsError) Unwrap() error { return e.Err }
