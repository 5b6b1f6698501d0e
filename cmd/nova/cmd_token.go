package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"nova/prod/client"
	"nova/prod/front"
)

func newToken() *cobra.Command {
	var right front.Right
	var may []string
	c := &cobra.Command{
		Use:   "token NAME --file FILE",
		Short: "Make a token for clients, and write its permissions into a file",
		Long: `Makes a token, prints it, and appends a line to the file that stars are given with
--tokens. The file has the token's hash only: nobody can read the token there, and it
is not shown again. Stars read the file again when it changes.

To take a token back, delete its line. For a second permission, copy the line and change it.`,
		Args: args(cobra.ExactArgs(1)),
	}
	file := c.Flags().String("file", "", "file of tokens (it is created if it is not there)")
	c.Flags().StringVarP(&right.Basin, "basin", "b", client.DefaultBasin, "basin in which the permission applies (*: each)")
	c.Flags().StringVar(&right.Prefix, "prefix", "", "only for streams whose names begin so")
	c.Flags().StringSliceVar(&may, "may", []string{"read"}, "what the holder may do: read, append and manage (create, configure, trim, delete)")
	c.RunE = action(func(_ context.Context, c *cobra.Command, given []string) error {
		if *file == "" {
			return usage(c, errors.New("give --file: the file that stars are given with --tokens"))
		}
		right.Name = given[0]
		for _, o := range may {
			right.May = append(right.May, front.Operation(o))
		}
		token, line, err := front.NewToken(right)
		if err != nil {
			return usage(c, err)
		}
		if err := appendLine(*file, line); err != nil {
			return fmt.Errorf("write the token's right: %w", err)
		}
		fmt.Fprintln(c.OutOrStdout(), token)
		return nil
	})
	return c
}

// appendLine appends a line to a file that only its owner may read.
func appendLine(path string, line []byte) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(line)
	return errors.Join(err, f.Close())
}
