package keys

import "strconv"

const (
	// TermKey is the row with the term in which the metastore writes the change log. It sorts just
	// before the copies, so a flush reads both at one revision. Older releases ignore it.
	TermKey = "change"
	// TermsPrefix begins the objects that give each term to one metastore. They sort behind the
	// generations, which every process lists anyway.
	TermsPrefix = GenerationsPrefix + "term-"
)

// TermObject is the object that says which metastore has a term.
func TermObject(generation uint32, term int64) string {
	return string(appendRevision(TermsPrefix, generation, term))
}

// ParseTermObject is the inverse of TermObject.
func ParseTermObject(key string) (generation uint32, term int64, err error) {
	c := keyReader{rest: key}
	generation, term = c.revision(TermsPrefix)
	return generation, term, c.finish("term", key)
}

// LogTerm is a term as the key of a log object has it: the low 15 bits, with the bit above them
// set. Zero means no term, as in the objects of older releases.
type LogTerm uint16

const hasTerm LogTerm = 1 << 15

// LogTermOf shortens a term.
func LogTermOf(term int64) LogTerm {
	if term == 0 {
		return 0
	}
	return LogTerm(term) | hasTerm
}

// Before reports whether both are terms, and t is the earlier. The numbers wrap around.
func (t LogTerm) Before(other LogTerm) bool {
	return t != 0 && other != 0 && t != other && (other-t)&^hasTerm < hasTerm/4
}

// LogInTerm is a Log whose last field has a term above the number of rows. Older releases read it
// like any other.
func LogInTerm(generation uint32, stamp int64, term LogTerm, rows int) string {
	return Log(generation, stamp, int(term)<<16|rows%0xffff)
}

// TermLog is the empty log object with which a term begins. It completes nothing.
func TermLog(generation uint32, stamp int64, term LogTerm) string {
	return Log(generation, stamp, int(term)<<16|0xffff)
}

// IsTermLog reports whether a key is a TermLog.
func IsTermLog(key string) bool {
	generation, stamp, term, err := ParseLogInTerm(key)
	return err == nil && key == TermLog(generation, stamp, term)
}

// ParseLogInTerm is ParseLog that also returns the term.
func ParseLogInTerm(key string) (generation uint32, stamp int64, term LogTerm, err error) {
	if generation, stamp, err = ParseLog(key); err != nil {
		return 0, 0, 0, err
	}
	field, err := strconv.ParseUint(key[len(key)-hexWidth32:], 16, 32)
	if term = LogTerm(field >> 16); term < hasTerm {
		term = 0
	}
	return generation, stamp, term, err
}
