package status

import (
	"fmt"

	"nova/internal/human"
)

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
	u.PutPrice, u.GetPrice, u.MonthlyCost = p.Put, p.Get, p.monthly(u.averaged)
}

// costKnownAfter is when the minute over which a process measures its rates no longer includes its start.
const costKnownAfter = 2 * minute

func (u *Usage) costLine() string {
	prices := fmt.Sprintf("at $%g for 1,000 PUTs or LISTs and $%g for 1,000 GETs", u.PutPrice, u.GetPrice)
	rate := "the last minute's rate"
	if u.averagedFor > 0 {
		rate = "the average rate of the last " + human.Rounded(u.averagedFor).String()
	}
	line := fmt.Sprintf("$%.2f a month for requests at %s, %s", u.MonthlyCost, rate, prices)
	if u.observed < costKnownAfter {
		line = "not known yet: two minutes after the start, requests are priced " + prices
	}
	if u.localDials {
		line += "; production idles more cheaply than nova dev, which has short timings"
	}
	return line
}
