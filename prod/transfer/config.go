package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"nova/prod/s2"
)

// Retention says whose retention policy and delete-on-empty a copy gets. It is a pflag.Value.
type Retention int

const (
	Longer   Retention = iota // the source's, unless the target exists and keeps more
	OfSource                  // even if the target then keeps less
	OfTarget                  // its own, or its basin's default
)

var retentionNames = []string{"longer", "source", "target"}

func (r *Retention) String() string { return retentionNames[*r] }

// Type implements pflag.Value.
func (*Retention) Type() string { return "string" }

// Set implements pflag.Value.
func (r *Retention) Set(text string) error {
	i := slices.Index(retentionNames, text)
	if i < 0 {
		return errors.New("give longer, source or target")
	}
	*r = Retention(i)
	return nil
}

// outlasts compares two ages in seconds, of which 0 is for ever.
func outlasts(a, b uint64) bool { return b != 0 && (a == 0 || a > b) }

func age(secs uint64) string {
	if secs == 0 {
		return "unlimited"
	}
	return fmt.Sprint(secs, " s")
}

// chooseRetention sets what s.final keeps, once the target's configuration is known.
func (s *streamCopy) chooseRetention() {
	choose := func(setting string, source, target uint64) uint64 {
		switch {
		case s.Retention == OfTarget:
			return target
		case outlasts(target, source) && s.Retention == Longer:
			s.note(s.to, fmt.Sprintf("the target keeps its longer %s (%s); --retention source sets the source's (%s)", setting, age(target), age(source)))
			return target
		case outlasts(target, source):
			s.note(s.to, fmt.Sprintf("the target's %s is shortened from %s to %s", setting, age(target), age(source)))
		}
		return source
	}
	s.final.RetentionPolicy = &s2.RetentionPolicy{AgeSecs: choose("retention", s.final.RetentionPolicy.AgeSecs, s.config.RetentionPolicy.AgeSecs)}
	if source, target := s.final.DeleteOnEmpty.MinAgeSecs, s.config.DeleteOnEmpty.MinAgeSecs; source == 0 || target != source+postponedSecs {
		s.final.DeleteOnEmpty = &s2.DeleteOnEmpty{MinAgeSecs: choose("delete-on-empty", source, target)}
		s.ownsDeletion = s.final.DeleteOnEmpty.MinAgeSecs != source
	}
}

// postponedSecs is added to the source's delete-on-empty until a stream is copied whole. The odd
// number lets the next run tell an interrupted copy from a target with a setting of its own.
const postponedSecs = 100_003

// isUnfinished reports whether a stream is the result of a recovery that a later run may resume.
func isUnfinished(c s2.StreamConfig) bool {
	return c.DeleteOnEmpty != nil && c.DeleteOnEmpty.MinAgeSecs == s2.UnfinishedSecs
}

// meanwhile is the target's configuration while records are appended.
func (s *streamCopy) meanwhile() s2.StreamConfig {
	c := s.final
	if s.end.SeqNum == 0 && !s.recovers() {
		return c
	}
	c.Timestamping = &s2.Timestamping{Mode: new(s2.ClientPrefer), Uncapped: new(true)}
	if secs := c.DeleteOnEmpty.MinAgeSecs; secs > 0 && secs <= foreverSecs && !s.ownsDeletion {
		c.DeleteOnEmpty = &s2.DeleteOnEmpty{MinAgeSecs: secs + postponedSecs}
	}
	if s.recovers() {
		c.DeleteOnEmpty = &s2.DeleteOnEmpty{MinAgeSecs: s2.UnfinishedSecs}
	}
	return c
}

// create creates the target, and returns its configuration.
func (s *streamCopy) create(ctx context.Context, cipher string) (config s2.StreamConfig, err error) {
	err = s.substituting(s.to, &s.final, func() error {
		config = s.inherited(s.meanwhile())
		return s.target.CreateWithCipher(ctx, config, cipher)
	})
	if err == nil && s.recovers() {
		s.recovered(s.to)
	}
	if err == nil && s.Retention == OfTarget {
		return s.target.Config(ctx)
	}
	if secs := s.final.RetentionPolicy.AgeSecs; err == nil && s.alone && s.Retention == Longer && secs > 0 {
		s.note(s.to, "the copy has the source's retention ("+age(secs)+"); with --retention target a new copy gets its basin's")
	}
	return config, err
}

// inherited is the part of a configuration that a new stream or basin takes from the source.
func (c *Copier) inherited(config s2.StreamConfig) s2.StreamConfig {
	if c.Retention == OfTarget {
		config.RetentionPolicy, config.DeleteOnEmpty = nil, nil
	}
	return config
}

// foreverSecs is 1,000 years.
const foreverSecs = 1000 * 365 * 86400

// substituting calls apply, which sends a configuration to the target. If that is refused, it replaces
// what a server may lack with something that keeps as much, and tries again.
func (c *Copier) substituting(about Name, config *s2.StreamConfig, apply func() error) error {
	err := apply()
	refused := func() bool { return s2.HasCode(err, s2.CodeInvalid) || s2.HasCode(err, s2.CodeBadJSON) }
	var replaced []string
	if p := config.RetentionPolicy; refused() && p != nil && p.AgeSecs > foreverSecs {
		config.RetentionPolicy, replaced = &s2.RetentionPolicy{}, append(replaced, "a retention of "+age(p.AgeSecs)+", and keeps records for ever")
		err = apply()
	}
	if d := config.DeleteOnEmpty; refused() && d != nil && d.MinAgeSecs > foreverSecs {
		config.DeleteOnEmpty, replaced = &s2.DeleteOnEmpty{}, append(replaced, "delete-on-empty after "+age(d.MinAgeSecs)+", and keeps empty streams")
		err = apply()
	}
	if class := config.StorageClass; refused() && class != nil && *class != s2.Standard {
		config.StorageClass, replaced = new(s2.Standard), append(replaced, fmt.Sprintf("the storage class %s, and uses %s", *class, s2.Standard))
		err = apply()
	}
	if refused() && c.Retention != OfTarget {
		return fmt.Errorf("%w; if it limits retention, give --retention target", err)
	}
	for i := 0; err == nil && i < len(replaced); i++ {
		c.note(about, "the target refuses "+replaced[i])
	}
	return err
}

// configWithin is how long appends may still go by a stream's previous configuration.
const configWithin = 2 * time.Second

// configure gives the target a configuration, which is derived from s.final.
func (s *streamCopy) configure(ctx context.Context, wanted func() s2.StreamConfig) error {
	return atTarget(s.substituting(s.to, &s.final, func() error {
		c := wanted()
		if reflect.DeepEqual(c, s.config) {
			return nil
		}
		if _, err := s.target.Configure(ctx, patchTo(c)); err != nil {
			return err
		}
		wouldRetime := *s.config.Timestamping.Mode == s2.Arrival || s.end.Timestamp > uint64(time.Now().Add(-configWithin).UnixMilli())
		if s.next < s.end.SeqNum && wouldRetime {
			time.Sleep(configWithin)
		}
		s.config = c
		return nil
	}))
}

// patchTo returns the patch that sets what a configuration sets.
func patchTo(c s2.StreamConfig) s2.StreamPatch {
	p := s2.StreamPatch{StorageClass: changeTo(c.StorageClass), RetentionPolicy: changeTo(c.RetentionPolicy)}
	if t := c.Timestamping; t != nil {
		p.Timestamping = s2.To(s2.TimestampingPatch{Mode: changeTo(t.Mode), Uncapped: changeTo(t.Uncapped)})
	}
	if d := c.DeleteOnEmpty; d != nil {
		p.DeleteOnEmpty = s2.To(s2.DeleteOnEmptyPatch{MinAgeSecs: s2.To(d.MinAgeSecs)})
	}
	return p
}

func changeTo[T any](value *T) s2.Change[T] { return s2.Change[T]{Sent: value != nil, Value: value} }

// defaultsOf returns what a basin sets for its new streams.
func defaultsOf(b s2.BasinConfig) s2.StreamConfig {
	return *cmp.Or(b.DefaultStreamConfig, &s2.StreamConfig{})
}
