// Package lintrules describes two dense forms of code to gocritic's ruleguard. .ci/lint refuses them in new lines,
// after it has checked these rules on the examples in testdata.
package lintrules

import "github.com/quasilyte/go-ruleguard/dsl"

// MixedOperators finds && inside || without parentheses.
func MixedOperators(m dsl.Matcher) {
	m.Match(`$_ && $last || $_`, `$_ || $_ && $last`).
		At(m["last"]).
		Report(`&& inside ||: name the parts of the condition, or add parentheses`)
}

// FieldSetInIf finds an assignment to a field before the condition of an if.
func FieldSetInIf(m dsl.Matcher) {
	m.Match(`$_.$_ = $_`, `$*_, $_.$_, $*_ = $*_`, `$_.$_[$_] = $_`, `$*_, $_.$_[$_], $*_ = $*_`,
		`$_.$_++`, `$_.$_--`, `$_.$_ += $_`, `$_.$_ -= $_`, `$_.$_ *= $_`, `$_.$_ /= $_`, `$_.$_ |= $_`, `$_.$_ &= $_`,
		`$_.$_[$_]++`, `$_.$_[$_]--`, `$_.$_[$_] += $_`, `$_.$_[$_] -= $_`).
		Where(m["$$"].Node.Parent().Is("IfStmt")).
		Report(`a field is assigned before the condition: give the assignment a line of its own`)
}
