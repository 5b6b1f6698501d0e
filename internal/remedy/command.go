package remedy

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// Command is a command that a message advises, such as "nova lost ls --dropped". It holds no text of a user:
// names follow it in the message.
type Command string

// Speller returns the arguments by which a command reaches the cluster that a message is about. Nil adds none.
type Speller func(Command) []string

// Command writes a command for a shell. One that gives data up is only named, with what it gives up.
func (s Speller) Command(c Command) string {
	if loss := c.Loss(); loss != "" {
		return fmt.Sprintf("the command %q, which %s", strings.TrimPrefix(string(c), "nova "), loss)
	}
	if s == nil {
		return string(c)
	}
	return ShellWords(append(strings.Fields(string(c)), s(c)...))
}

// Advice returns the words for a setup.
func (s Speller) Advice(a Advice, setup Setup) string {
	parts := strings.Split(a.template(setup), "`")
	for i := 1; i < len(parts); i += 2 {
		parts[i] = s.Command(Command(parts[i]))
	}
	return a.lead + strings.Join(parts, "")
}

// Error appends the outermost advice that an error carries, if any.
func (s Speller) Error(err error, setup Setup) error {
	if cause, ok := errors.AsType[*advised](err); ok {
		return fmt.Errorf("%w: %s", err, s.Advice(cause.advice, setup))
	}
	return err
}

// Attr returns a slog.HandlerOptions.ReplaceAttr for values that are a Command or an Advice, or carry one.
func (s Speller) Attr(setup Setup) func([]string, slog.Attr) slog.Attr {
	return func(_ []string, a slog.Attr) slog.Attr {
		switch value := a.Value.Any().(type) {
		case Command:
			return slog.String(a.Key, s.Command(value))
		case Advice:
			return slog.String(a.Key, s.Advice(value, setup))
		case error:
			return slog.Any(a.Key, s.Error(value, setup))
		}
		return a
	}
}
