package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"nova/prod/client"
	"nova/prod/front"
)

// tokenCommand makes tokens: in a file, or through the API.
type tokenCommand struct {
	remote
	file, basin, prefix string
	may                 []string
}

func newToken() *cobra.Command {
	t := &tokenCommand{}
	c := &cobra.Command{
		Use:   "token NAME --file FILE",
		Short: "Make, list and revoke tokens for clients",
		Long: `With --file, makes a token, prints it, and appends a line to the file that stars are
given with --tokens. The file has only the token's hash, and stars read it again when it
changes. To revoke the token, delete its line. For a second permission, copy the line and
change it.

issue, ls and revoke manage the tokens that the cluster stores, which can expire. They
call a star with the token in NOVA_TOKEN. The first one comes from the file:

  nova token admin --file tokens --basin '*' --may read,append,manage`,
		Args: args(cobra.ExactArgs(1)),
		RunE: func(c *cobra.Command, given []string) error { return t.addToFile(c, given[0]) },
	}
	t.registerRight(c.Flags())
	c.AddCommand(t.subcommand(t.issue(), "file"), t.subcommand(t.list(), "file", "basin", "prefix", "may"), t.subcommand(t.revoke(), "file", "basin", "prefix", "may"))
	return c
}

func (t *tokenCommand) registerRight(f *pflag.FlagSet) {
	f.StringVar(&t.file, "file", "", "file of tokens; created if it does not exist")
	f.StringVarP(&t.basin, "basin", "b", client.DefaultBasin, "basin in which the permission applies (*: each)")
	f.StringVar(&t.prefix, "prefix", "", "only for streams whose names have this prefix")
	f.StringSliceVar(&t.may, "may", []string{"read"}, "what the holder may do: read, append and manage (create, configure, trim, delete)")
}

// subcommand keeps `nova token NAME --file FILE` working where NAME is that of a subcommand.
// fileOnly names the flags that the subcommand itself has no use for.
func (t *tokenCommand) subcommand(c *cobra.Command, fileOnly ...string) *cobra.Command {
	t.register(c.Flags())
	t.registerRight(c.Flags())
	for _, name := range fileOnly {
		c.Flag(name).Hidden = true
	}
	check := c.Args
	c.Args = func(c *cobra.Command, given []string) error { // It runs before the environment sets flags.
		if c.Flags().Changed("file") && len(given) == 0 {
			c.PrintErrf("nova: warning: with --file this makes a token named %s; to see or revoke the tokens of a file, edit it\n", c.Name())
			c.RunE = func(c *cobra.Command, _ []string) error { return t.addToFile(c, c.Name()) }
			return nil
		}
		if i := slices.IndexFunc(fileOnly, c.Flags().Changed); i >= 0 {
			return usage(c, fmt.Errorf("--%s does not go with %s, which is for the tokens that the cluster stores", fileOnly[i], c.Name()))
		}
		return check(c, given)
	}
	return c
}

func (t *tokenCommand) right(name string) front.Right {
	right := front.Right{Name: name, Basin: t.basin, Prefix: t.prefix}
	for _, o := range t.may {
		right.May = append(right.May, front.Operation(strings.ToLower(o)))
	}
	return right
}

func (t *tokenCommand) addToFile(c *cobra.Command, name string) error {
	if t.file == "" {
		return usage(c, errors.New("give --file, the file that stars are given with --tokens; or use nova token issue, ls or revoke"))
	}
	token, line, err := front.NewToken(t.right(name))
	if err != nil {
		return usage(c, err)
	}
	if err := appendLine(t.file, line); err != nil {
		return fmt.Errorf("no token was made: %w", err)
	}
	return confirm(c, nil, "%s", token)
}

// appendLine appends a line to a tokens file, unless stars would refuse that file. Only its owner
// may read a new one.
func appendLine(path string, line []byte) error {
	if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && info.Size() > 0 {
		_, invalid := front.ReadTokens(path, nil)
		text, err := os.ReadFile(path)
		if err := cmp.Or(err, invalid); err != nil {
			return err
		}
		if !bytes.HasSuffix(text, []byte("\n")) {
			line = append([]byte("\n"), line...)
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}
