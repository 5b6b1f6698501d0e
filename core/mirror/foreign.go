package mirror

import (
	"strconv"
	"strings"

	"nova/core/incident"
	"nova/core/keys"
)

// IsForeign reports whether a key is that of another program's file, such as Thumbs.db, in one of the
// folders that a copy has. Such a file is not copied, not removed, and no sign of anything.
func IsForeign(key string) bool {
	var err error
	switch in, name := folder(key), key[len(folder(key)):]; {
	case strings.HasPrefix(key, keys.SlotsPrefix):
		_, _, _, err = keys.ParseSlot(key)
	case !strings.HasPrefix(key, keys.OwnPrefix):
		_, err = keys.ParseSettled(key)
	case strings.HasPrefix(key, keys.TermsPrefix):
		_, _, err = keys.ParseTermObject(key)
	case strings.HasPrefix(key, keys.QuestionsPrefix):
		_, err = keys.ParseQuestion(key)
	case strings.HasPrefix(key, keys.GenerationsPrefix):
		_, err = keys.ParseGenerationObject(key)
	case strings.HasPrefix(key, keys.HoldsPrefix):
		_, err = keys.ParseHold(key)
	case strings.HasPrefix(key, keys.ManifestsPrefix):
		_, err = keys.ParseManifest(key)
	case strings.HasPrefix(key, keys.PartsPrefix):
		_, _, err = keys.ParsePart(key)
	case strings.HasPrefix(key, keys.LogsPrefix):
		_, _, err = keys.ParseLog(key)
	case strings.HasPrefix(key, keys.PausesPrefix):
		_, _, err = keys.ParsePauseObject(key)
	case strings.HasPrefix(key, keys.ReadLeasesPrefix):
		return name == "" || strings.Trim(name, "0123456789abcdef-") != ""
	case strings.HasPrefix(key, incident.Prefix):
		return !strings.HasSuffix(name, ".incident")
	case in == StatesPrefix:
		number, _ := strconv.ParseUint(name, 16, 64) // No state has the number 0.
		return key != StateKey(number)
	case in == RunsPrefix, in == DonePrefix, in == FailedPrefix, in == SuspectPrefix, in == ChoicesPrefix, in == MovesPrefix, in == keys.AnswersPrefix:
		// These names end in random ids.
		return name == "" || strings.Trim(strings.ToLower(name), "0123456789abcdefghijklmnopqrstuvwxyz-") != ""
	case hasAnyPrefix(key, Prefix, MovesPrefix, keys.AnswersPrefix):
		return key != TargetKey && key != TakenKey
	}
	return err != nil
}
