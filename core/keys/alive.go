package keys

import "nova/core"

// A restore asks through the buckets which processes are alive. Its question stands behind the
// generations, where every process looks anyway.
const (
	QuestionsPrefix = GenerationsPrefix + "who-"
	AnswersPrefix   = OwnPrefix + "alive/"
)

// Question is the object of a restore that asks at a time.
func Question(asked core.Ms) string {
	return string(appendHex([]byte(QuestionsPrefix), uint64(asked), hexWidth64))
}

// ParseQuestion is the inverse of Question.
func ParseQuestion(key string) (asked core.Ms, err error) {
	c := keyReader{rest: key}
	c.literal(QuestionsPrefix)
	asked = core.Ms(c.hex(hexWidth64))
	return asked, c.finish("question", key)
}

// AnswersTo begins the keys of the answers to a question.
func AnswersTo(asked core.Ms) string {
	return string(appendHex([]byte(AnswersPrefix), uint64(asked), hexWidth64)) + "-"
}
