package verify

import (
	"nova/core"
	"nova/prod/driver"
)

const (
	requestBytes = 16 << 10 // a request counts as this many bytes, so a rate bounds requests too
	requestBurst = 8        // requests beyond the rate
)

// Budgets bound the bytes that are read from all stores, and the requests to each.
type Budgets struct {
	Bytes    *driver.Budget
	Requests map[core.Store]*driver.Budget
}

// NewBudgets returns the budgets of a rate; 0 is no bound.
func NewBudgets(bytesPerSecond float64, stores []core.Store) Budgets {
	b := Budgets{driver.NewBudget(bytesPerSecond, int(min(bytesPerSecond, 1<<20))), map[core.Store]*driver.Budget{}}
	for _, name := range stores {
		b.Requests[name] = driver.NewBudget(max(bytesPerSecond/requestBytes, min(bytesPerSecond, 16)), requestBurst)
	}
	return b
}
