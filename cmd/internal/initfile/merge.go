package initfile

import (
	"cmp"
	"strings"

	"nova/internal/human"
	"nova/prod/s2"
)

// This file decides what becomes of a configuration that exists.

// config returns the configuration that the file gives to a new basin.
func (b basin) config() s2.BasinConfig {
	c := s2.BasinConfig{StreamCipher: b.Config.StreamCipher, CreateStreamOnAppend: b.Config.CreateStreamOnAppend, CreateStreamOnRead: b.Config.CreateStreamOnRead}
	if b.Config.DefaultStreamConfig != nil {
		c.DefaultStreamConfig = new(b.Config.DefaultStreamConfig.forAPI())
	}
	return c
}

// over returns the configuration that the file gives to a basin that has one.
func (b basin) over(old s2.BasinConfig) s2.BasinConfig {
	c := b.config()
	c.StreamCipher = cmp.Or(c.StreamCipher, old.StreamCipher)
	if c.DefaultStreamConfig != nil { // Otherwise new streams keep everything for ever.
		c.DefaultStreamConfig = new(noShorter(*c.DefaultStreamConfig, defaultsOf(old)))
	}
	return c
}

// defaultsOf returns the complete configuration of a basin's new streams.
func defaultsOf(c s2.BasinConfig) s2.StreamConfig {
	return cmp.Or(c.DefaultStreamConfig, &s2.StreamConfig{}).Over(s2.DefaultStreamConfig())
}

// completed is equal for configurations that mean the same.
func completed(c s2.BasinConfig) s2.BasinConfig {
	c.DefaultStreamConfig = new(defaultsOf(c))
	return c
}

// noShorter returns declared, but with the retention and the delete-on-empty of old where those are longer. old is complete.
func noShorter(declared, old s2.StreamConfig) s2.StreamConfig {
	if p := declared.RetentionPolicy; p != nil && isShorter(p.AgeSecs, old.RetentionPolicy.AgeSecs) {
		declared.RetentionPolicy = old.RetentionPolicy
	}
	if d := declared.DeleteOnEmpty; d != nil && isShorter(d.MinAgeSecs, old.DeleteOnEmpty.MinAgeSecs) {
		declared.DeleteOnEmpty = old.DeleteOnEmpty
	}
	return declared
}

// isShorter compares two times, of which 0 is for ever.
func isShorter(secs, than uint64) bool { return secs != 0 && (than == 0 || secs < than) }

// keptLonger returns the times that are longer than declared, and their declared values, both as flags of the
// commands that set them. The configurations are complete.
func keptLonger(is, declared s2.StreamConfig) (keeps, asked string) {
	add := func(flag string, is, declared uint64) {
		if isShorter(declared, is) {
			keeps, asked = keeps+flag+human.Seconds(is), asked+flag+human.Seconds(declared)
		}
	}
	add(" --max-age ", is.RetentionPolicy.AgeSecs, declared.RetentionPolicy.AgeSecs)
	add(" --delete-on-empty ", is.DeleteOnEmpty.MinAgeSecs, declared.DeleteOnEmpty.MinAgeSecs)
	return strings.TrimSpace(keeps), strings.TrimSpace(asked)
}
