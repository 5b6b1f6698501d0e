// Package cli holds what the commands of nova and novasim share: flag parsers, usage errors and exit codes.
package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"

	"github.com/spf13/cobra"

	"nova/internal/human"
)

// These match in a connection string that an error quotes, such as one that was given without its flag.
// Where a password's end is in doubt, they take too much.
var (
	passwordSetting = regexp.MustCompile(`(?i)(password\s*=\s*)(?:'.*|(?:\\+ |\S)+)`)
	passwordInURL   = regexp.MustCompile(`(?i)(postgres(?:ql)?://[^:\s]*:)[^"\n]*\S*@`)
)

// printError prints an error without passwords.
func printError(c *cobra.Command, err error) {
	text := passwordSetting.ReplaceAllString(err.Error(), "${1}xxxxx")
	text = passwordInURL.ReplaceAllString(text, "${1}xxxxx@")
	Say(c.ErrOrStderr(), slog.LevelError, c.Root().Name()+":", human.Escape(text))
}

// Execute runs a command tree, prints its error, and returns the process's exit code: 0 for
// success, 2 for a usage error, the code of an Exit, and failure for any other error.
func Execute(ctx context.Context, root *cobra.Command, failure int) int {
	root.SilenceErrors, root.SilenceUsage = true, true
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error { return Usage(c, err) })
	tolerate(root)
	c, err := root.ExecuteContextC(ctx)
	if err == nil {
		return 0
	}
	if code, ok := errors.AsType[Exit](err); ok {
		return int(code)
	}
	printError(root, err)
	if hint := hintFor(c, err); hint != "" {
		root.PrintErrln(hint)
	}
	if usage, ok := errors.AsType[usageError](err); ok {
		root.PrintErrln("See: " + usage.command + " --help")
		return 2
	}
	return failure
}

// Exit is an exit code whose reason was printed already.
type Exit int

func (e Exit) Error() string { return fmt.Sprintf("exit code %d", int(e)) }

// Fail prints an error and returns the exit code 1.
func Fail(c *cobra.Command, err error) error {
	printError(c, err)
	return Exit(1)
}

// usageError is a command line that is wrong: flags, arguments, or dials that
// break a contract.
type usageError struct {
	command string
	err     error
	ofArgs  bool // the positional arguments are wrong
}

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

// Usage marks an error of a command's flags or arguments.
func Usage(c interface{ CommandPath() string }, err error) error {
	return usageError{command: c.CommandPath(), err: err}
}

// Args makes a failed check of positional arguments a usage error.
func Args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(c *cobra.Command, given []string) error {
		if err := check(c, given); err != nil {
			return usageError{command: c.CommandPath(), err: err, ofArgs: true}
		}
		return nil
	}
}

// Action makes a function a command's action.
func Action(f func(ctx context.Context, c *cobra.Command, given []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, given []string) error { return f(c.Context(), c, given) }
}
