package main

import (
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func TestValuesThatCanBeMisreadAreRefused(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for line, says := range map[string]string{
		"sim run --seeds 0..4 --at duty.reapDelete:delete --at serve.replicaCreate:create": "--at is given more than once",
		"stream read --prefix a/ --prefix b/ --positions p":                                "--prefix is given more than once",
		"stream read a --since 1h --since 2h":                                              "--since is given more than once",
		"serve --data=~/nova":                                                              `has "~"`,
		"dev --data=$HOME/nova":                                                            `has "$H"`,
		"serve --data data --journal=~/journal":                                            `has "~"`,
		"token admin --may read --file=~/tokens":                                           `has "~"`,
		"serve --data data --etcd-quota-mib 8589934592":                                    "give a unit",
		"stream read a --since 0":                                                          `"0" is no time`,
		"demo a.txt":                                                                       `unknown command "a.txt"`,
		"sim run --plan lease-lost=4,00":                                                   "lease-lost=4'00",
	} {
		if code, _, errs := nova(t, "", strings.Fields(line)...); code != 2 || !strings.Contains(errs, says) {
			t.Errorf("nova %s: exit code %d, %q; want 2 and %q", line, code, errs, says)
		}
	}
	if made, err := os.ReadDir(dir); err != nil || len(made) > 0 {
		t.Errorf("the refused commands have made %v: %v", made, err)
	}
}

func TestValuesAreReadAsTheyAreMeant(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("NOVA_EFFECTS", "7")
	if err := os.WriteFile("a.txt", []byte("a\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, says := range map[string]string{
		"sim run --seeds 1 --instant --effects 100 --effects 1e2 --plan lease-lost=4,000,late=5k": "PASS",
		"serve --data data --log-level info --log-level loud":                                     "--log-level is given more than once, but takes only one value: the last one counts",
		"demo --input a.txt b.txt": "b.txt does not exist",
	} {
		if _, out, errs := nova(t, "", strings.Fields(line)...); !strings.Contains(out+errs, says) {
			t.Errorf("nova %s: %q, want %q", line, out+errs, says)
		}
	}
}

func TestEveryFlagInMiBRefusesBytes(t *testing.T) {
	var lines [][]string
	var visit func(c *cobra.Command)
	visit = func(c *cobra.Command) {
		c.Flags().VisitAll(func(f *pflag.Flag) {
			if strings.Contains(f.Name, "-mib") {
				lines = append(lines, append(strings.Fields(c.CommandPath())[1:], "--help", "--"+f.Name, "16777216"))
			}
		})
		for _, sub := range c.Commands() {
			visit(sub)
		}
	}
	visit(newRoot())
	if len(lines) < 20 {
		t.Fatalf("found only %d flags", len(lines))
	}
	for _, line := range lines {
		if code, _, errs := nova(t, "", line...); code != 2 || !strings.Contains(errs, "give a unit") {
			t.Errorf("nova %s: exit code %d, %q", line, code, errs)
		}
	}
}
