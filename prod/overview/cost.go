package overview

import "fmt"

// Prices are what a store charges for 1,000 requests, in dollars. Deletes are taken to be free.
type Prices struct {
	Put float64 // also COPY, POST and LIST
	Get float64 // also HEAD
}

// DefaultPrices returns the prices of Amazon S3 Standard in us-east-1.
func DefaultPrices() Prices { return Prices{Put: 0.005, Get: 0.0004} }

const secondsPerMonth = 30 * 24 * 3600

// monthly returns the cost of 30 days of requests, given as rates a second by kind.
func (p Prices) monthly(rates map[string]float64) float64 {
	puts := rates["put"] + rates["copy"] + rates["post"] + rates["list"]
	gets := rates["get"] + rates["head"]
	return (puts*p.Put + gets*p.Get) / 1000 * secondsPerMonth
}

// price sets the monthly cost of the requests. Without prices it uses the default ones.
func (u *Usage) price(given *Prices) {
	p := DefaultPrices()
	if given != nil {
		p = *given
	}
	u.PutPrice, u.GetPrice, u.MonthlyCost = p.Put, p.Get, p.monthly(u.Requests)
}

func (u *Usage) costLine() string {
	return fmt.Sprintf("$%.2f a month for requests at this rate, at $%g for 1,000 PUTs or LISTs and $%g for 1,000 GETs", u.MonthlyCost, u.PutPrice, u.GetPrice)
}
