package unfinished

import (
	"testing"

	"pgregory.net/rapid"

	"nova/core"
	"nova/core/format"
	"nova/prod/s2"
)

// A stream is closed only while it has both signs of a recovery. Then that recovery may use it, another is refused for
// good, and any other client is told to retry.
func TestWhoMayUseAStream(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		creator := rapid.SampledFrom([]string{"key a", "key b", ""}).Draw(t, "creator")
		row := format.Stream{Request: string(MarkOf(creator)), Deleted: rapid.Bool().Draw(t, "deleted"), DeleteOnEmpty: s2.UnfinishedSecs * 1000}
		if creator == "" {
			row.Request = rapid.SampledFrom([]string{"", "recover", "a recover:"}).Draw(t, "request")
		}
		isFinished := rapid.Bool().Draw(t, "finished")
		if isFinished {
			row.DeleteOnEmpty = rapid.SampledFrom([]core.Ms{0, row.DeleteOnEmpty - 1000, row.DeleteOnEmpty + 1000}).Draw(t, "delete on empty")
		}
		for _, sender := range []string{"", "key a", "key b", s2.AnyRecovery} {
			err := Stream(&row).Admit(MarkOf(sender), "s")
			isRight := s2.HasCode(err, s2.CodeExists)
			switch {
			case creator == "", isFinished, row.Deleted, sender == creator, sender == s2.AnyRecovery:
				isRight = err == nil
			case sender == "":
				isRight = s2.HasCode(err, s2.CodeRateLimited)
			}
			if !isRight {
				t.Fatalf("the sender %q gets: %v", sender, err)
			}
		}
	})
}
