package transfer

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"
	"strings"

	"nova/internal/human"
	"nova/prod/client"
	"nova/prod/s2"
)

// ensureBasin creates the target's basin unless it exists. It returns its configuration, or nil if
// the token may not read that.
func (c *Copier) ensureBasin(ctx context.Context, from Name, to string) (*s2.BasinConfig, error) {
	source, errSource := c.Source("")
	target, errTarget := c.Target("")
	if err := errors.Join(errSource, errTarget); err != nil {
		return nil, err
	}
	name := Name{Basin: to}
	want, errSource := source.BasinConfig(ctx, from.Basin)
	want.DefaultStreamConfig = new(c.inherited(defaultsOf(want)))
	has, err := target.BasinConfig(ctx, to)
	differing := strings.Join(differences(has, want), ", ")
	if own := defaultsOf(has).RetentionPolicy; own != nil && own.AgeSecs > 0 && errSource == nil && from.Stream == "" && want.DefaultStreamConfig.RetentionPolicy == nil {
		c.note(name, "streams that are created later get the target's retention ("+age(own.AgeSecs)+")")
	}
	switch {
	case s2.HasCode(err, s2.CodePermissionDenied):
		return nil, nil
	case err == nil && (errSource != nil || from.Stream != "" || differing == ""):
		return &has, nil
	case err == nil && (from.Basin != to || c.recovers()):
		c.note(name, "the target's basin exists, and keeps its own "+differing)
		return &has, nil
	case err == nil && (to != client.DefaultBasin || !c.isUnused(ctx, to, has)):
		c.problem(name, "the target's basin exists, and differs in %s: set that there, as by nova basin set", differing)
		return &has, nil
	case err == nil: // Every Nova has this basin, so a copy never creates it.
		c.note(name, "the target's basin is unused, and gets the source's "+differing)
		return &want, c.sendBasin(name, &want, func() error {
			_, err := target.ConfigureBasin(ctx, to, s2.BasinPatch{
				DefaultStreamConfig: s2.To(patchTo(*want.DefaultStreamConfig)), StreamCipher: changeTo(want.StreamCipher),
				CreateStreamOnAppend: s2.To(want.CreateStreamOnAppend), CreateStreamOnRead: s2.To(want.CreateStreamOnRead),
			})
			return err
		})
	case !s2.HasCode(err, s2.CodeBasinNotFound):
		return nil, atTarget(err)
	case errSource != nil:
		return nil, atSource(errSource)
	}
	if want.DefaultStreamConfig.RetentionPolicy == nil && !c.recovers() {
		c.note(name, "it sets no retention for new streams, so the target's default counts: for ever on Nova, 7 days on S2")
	}
	err = c.sendBasin(name, &want, func() error { return target.CreateBasin(ctx, to, want) })
	if err == nil && c.recovers() {
		c.recovered(name)
	}
	return &want, err
}

// mayKeepCiphers reports whether a stream is copied with its own cipher where the target's basin has another.
// A recovery returns each stream as it was. So does a copy into a basin that is like the source's, whose
// cipher has then changed since the stream was created. Only a Nova can be asked for that.
func (c *Copier) mayKeepCiphers(ctx context.Context, from Name, target *client.Client, basin *s2.BasinConfig) bool {
	if !c.recovers() {
		source, err := c.Source("")
		if err != nil {
			return false
		}
		original, err := source.BasinConfig(ctx, from.Basin)
		if err != nil || (original.StreamCipher == nil) != (basin.StreamCipher == nil) {
			return false
		}
	}
	is, _ := target.Cluster(ctx) // Without an answer the stream is refused, with the reason.
	return is.ID != ""
}

// sendBasin is substituting for a basin, whose cipher the target may lack too.
func (c *Copier) sendBasin(name Name, config *s2.BasinConfig, apply func() error) error {
	return atTarget(c.substituting(name, config.DefaultStreamConfig, func() error {
		err := apply()
		if cipher := config.StreamCipher; s2.HasCode(err, s2.CodeNotImplemented) && cipher != nil && *cipher != s2.AES256GCM {
			c.note(name, "the target lacks the cipher "+*cipher+", and uses "+s2.AES256GCM)
			config.StreamCipher = new(s2.AES256GCM)
			return apply()
		}
		return err
	}))
}

// differences names the settings of want that a basin lacks, except those that a copy may substitute.
func differences(has, want s2.BasinConfig) (names []string) {
	a := defaultsOf(has).Over(s2.DefaultStreamConfig())
	b := defaultsOf(want).Over(a)
	sameAge := func(has, want uint64) bool { return has == want || has == 0 && want > foreverSecs }
	for _, setting := range []struct {
		name string
		same bool
	}{
		{"create_stream_on_append", has.CreateStreamOnAppend == want.CreateStreamOnAppend},
		{"create_stream_on_read", has.CreateStreamOnRead == want.CreateStreamOnRead},
		{"stream_cipher", (has.StreamCipher == nil) == (want.StreamCipher == nil)},
		{"retention_policy", sameAge(a.RetentionPolicy.AgeSecs, b.RetentionPolicy.AgeSecs)},
		{"delete_on_empty", sameAge(a.DeleteOnEmpty.MinAgeSecs, b.DeleteOnEmpty.MinAgeSecs)},
		{"timestamping", reflect.DeepEqual(a.Timestamping, b.Timestamping)},
	} {
		if !setting.same {
			names = append(names, setting.name)
		}
	}
	return names
}

// surplusNames is how many of the streams or basins that only the target has are named.
const surplusNames = 20

// noteSurplus merges two sorted lists, and names what only the target's has.
func noteSurplus[T any](c *Copier, lead, noun string, source, target iter.Seq2[T, error], nameOf func(T) (name string, counts bool)) error {
	nextOriginal, stop := iter.Pull2(source)
	defer stop()
	original, failed, more := nextOriginal()
	var names []string
	count := 0
	for item, err := range target {
		if s2.HasCode(err, s2.CodePermissionDenied) {
			return nil
		} else if err != nil {
			return atTarget(err)
		}
		name, counts := nameOf(item)
		for ; more && failed == nil; original, failed, more = nextOriginal() {
			if other, exists := nameOf(original); other >= name {
				counts = counts && (other != name || !exists)
				break
			}
		}
		if failed != nil {
			return atSource(failed)
		}
		if counts {
			if count++; count <= surplusNames {
				names = append(names, human.Quote(name))
			}
		}
	}
	if count > 0 {
		c.Report(fmt.Sprintf("%s %s, since a copy deletes nothing. The first: %s", lead, human.Count(count, noun), strings.Join(names, ", ")))
	}
	return nil
}
