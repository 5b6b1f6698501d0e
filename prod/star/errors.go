package star

import "fmt"

// RecordsError says which records of which object could not be read.
type RecordsError struct {
	First, Last uint64
	Object      string
	Err         error
}

func (e *RecordsError) Error() string {
	return fmt.Sprintf("records %d to %d of %s: %v", e.First, e.Last, e.Object, e.Err)
}

func (e *RecordsError) Unwrap() error { return e.Err }
