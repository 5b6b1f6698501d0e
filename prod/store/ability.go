package store

import "fmt"

// abilityError is ErrAbility with its cause.
type abilityError struct{ cause error }

func lacksf(format string, args ...any) error { return abilityError{fmt.Errorf(format, args...)} }

func (e abilityError) Error() string   { return fmt.Sprintf("%v: %v", ErrAbility, e.cause) }
func (e abilityError) Unwrap() []error { return []error{ErrAbility, e.cause} }

// Lack returns the cause alone, for a report that names the ability itself.
func (e abilityError) Lack() string { return e.cause.Error() }
