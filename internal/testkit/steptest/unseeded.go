//go:build !seeded

package steptest

const isSeeded = false

func seedBubble(uint64) {}
