package record

import (
	"fmt"
	"strconv"
	"strings"

	"nova/core/serve"
	"nova/sim"
)

// parseChunk reads a chunk of an append as RequestChunk.String writes it.
func parseChunk(text string) (c sim.RequestChunk, ok bool) {
	fields := strings.Split(text, ":")
	if len(fields) < 6 {
		return c, false
	}
	c.Stream = fields[0]
	if _, err := fmt.Sscanf(strings.Join(fields[1:6], " "), "%d %d %d %d %d", &c.Count, &c.Len, &c.Oldest, &c.Newest, &c.Blob); err != nil || c.Len < 0 || c.Blob > 1<<20 {
		return c, false
	}
	for _, term := range fields[6:] {
		if !parseTerm(term, &c.Terms) {
			return c, false
		}
	}
	return c, c.String() == text
}

// parseTerm reads one of a chunk's terms.
func parseTerm(text string, t *serve.Terms) (ok bool) {
	name, value, _ := strings.Cut(text, "/")
	first, second, _ := strings.Cut(value, "/")
	n, err := strconv.ParseUint(first, 10, 64)
	m, err2 := strconv.ParseUint(second, 10, 64)
	switch name {
	case "stamps":
		t.FirstTimestamp, t.LastTimestamp = n, m
		return err == nil && err2 == nil
	case "next":
		t.Condition.HasNext, t.Condition.Next = true, n
		return err == nil
	case "token":
		t.Condition.HasToken, t.Condition.Token = true, value
		return true
	case "epoch":
		t.Condition.Epoch = n
		return err == nil
	case "session":
		t.Session = n
		return err == nil
	case "follows":
		t.Follows = true
		return true
	case "fence":
		t.Orders = append(t.Orders, serve.Order{Record: uint32(n), Fences: true, Token: second})
		return err == nil
	case "trim":
		t.Orders = append(t.Orders, serve.Order{Record: uint32(n), Trim: m})
		return err == nil && err2 == nil
	}
	return false
}
