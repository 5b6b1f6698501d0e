package status

import (
	"cmp"
	"fmt"
	"strings"

	"nova/internal/human"
	"nova/prod/store"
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
	return p.monthlyOf(store.Billed{Puts: rates["put"] + rates["copy"] + rates["post"] + rates["list"], Gets: rates["get"] + rates["head"]})
}

func (p Prices) monthlyOf(rates store.Billed) float64 {
	return (rates.Puts*p.Put + rates.Gets*p.Get) / 1000 * secondsPerMonth
}

// price sets the monthly cost of the requests. Without prices it uses the default ones.
func (u *Usage) price(given *Prices) {
	p := DefaultPrices()
	if given != nil {
		p = *given
	}
	u.PutPrice, u.GetPrice, u.MonthlyCost = p.Put, p.Get, p.monthly(u.averaged)
	u.CostOf = map[string]float64{}
	for purpose := range store.Purposes {
		u.CostOf[purpose.String()] = max(p.monthlyOf(u.bill[purpose]), 0)
	}
}

// purposeWords are the words for people, for those purposes whose names in JSON are the specification's.
var purposeWords = map[store.Purpose]string{store.ForSlots: "shared objects", store.ForRewrites: "compaction"}

func (u *Usage) purposesLine() string {
	var parts []string
	for purpose := range store.Purposes {
		parts = append(parts, fmt.Sprintf("%s $%.2f", cmp.Or(purposeWords[purpose], purpose.String()), u.CostOf[purpose.String()]))
	}
	line := strings.Join(parts, ", ")
	const manySlots = 10 // a second
	if u.bill[store.ForSlots].Puts >= manySlots {
		line += ". A lower --slot-puts-per-second gives fewer shared objects, and slower appends"
	}
	return line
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
