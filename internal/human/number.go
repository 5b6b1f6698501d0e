package human

import (
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strings"
)

var (
	number     = regexp.MustCompile(`^([-+]?(?:[1-9]\d{0,2}(?:[, '’]\d{3})+|\d+(?:_\d+)*)?(?:\.\d*)?(?:[eE][-+]?\d{1,3})?) ?([a-zA-Z]*)$`)
	otherBase  = regexp.MustCompile(`^[-+]?0[xXoObB][\da-fA-F_]+$`)
	dotAsGroup = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}\.\d{3}$`)
	ungroup    = strings.NewReplacer(",", "", " ", "", "'", "", "’", "", "_", "")
	sizeUnit   = regexp.MustCompile(`^(B|[KMGTP]I?B?)$`)
)

// split returns a number, or nil, and the unit after it.
func split(text string) (n *big.Rat, unit string) {
	s := Clean(text)
	if otherBase.MatchString(s) {
		n, _ = new(big.Rat).SetString(s)
	} else if m := number.FindStringSubmatch(s); m != nil {
		n, _ = new(big.Rat).SetString(ungroup.Replace(m[1]))
		unit = m[2]
	}
	return n, unit
}

// ParseNumber parses "1000", "1,000", "1_000", "1e3", "1k" or "0.5". A leading zero does not mean octal.
func ParseNumber(text string) (*big.Rat, error) {
	n, unit := split(text)
	factor := map[string]int64{"": 1, "k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9}[unit]
	if n == nil || factor == 0 {
		return nil, fmt.Errorf("%q is no number: give one like 2500, 2,500 or 2.5k", text)
	}
	return n.Mul(n, big.NewRat(factor, 1)), nil
}

// ParseInteger is ParseNumber for whole numbers. It refuses "1.000", which is a thousand to many.
func ParseInteger(text string) (*big.Rat, error) {
	n, err := ParseNumber(text)
	if err == nil && (!n.IsInt() || dotAsGroup.MatchString(Clean(text))) {
		return nil, fmt.Errorf("%q is no whole number: write it without a dot", text)
	}
	return n, err
}

// ParseUint is ParseInteger for sequence numbers and counts.
func ParseUint(text string) (uint64, error) {
	n, err := ParseInteger(text)
	if err != nil {
		return 0, err
	}
	if !n.Num().IsUint64() {
		return 0, fmt.Errorf("%q is out of range: give 0 to %d", text, uint64(math.MaxUint64))
	}
	return n.Num().Uint64(), nil
}

// ParseRange parses "A..B", which stands for A up to, but not including, B. "A" stands for A alone.
func ParseRange(text string) (from, to uint64, err error) {
	a, b, isRange := strings.Cut(text, "..")
	from, err = ParseUint(a)
	if to = from + 1; isRange && err == nil {
		to, err = ParseUint(b)
	}
	if err != nil || to <= from {
		return 0, 0, fmt.Errorf("%q is no range: give one number, or A..B with A below B", text)
	}
	return from, to, nil
}

// ParseMiB parses a size with a unit, such as "2GiB" or "512 MB", into MiB. All units are powers of 1024.
func ParseMiB(text string) (mib *big.Rat, hasUnit bool) {
	n, unit := split(text)
	if unit = strings.ToUpper(unit); n == nil || !sizeUnit.MatchString(unit) {
		return nil, false
	}
	return n.Mul(n, big.NewRat(1<<(10*strings.IndexByte("BKMGTP", unit[0])), 1<<20)), true
}
