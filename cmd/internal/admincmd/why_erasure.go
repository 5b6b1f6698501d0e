package admincmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"nova/cmd/internal/cli"
	"nova/cmd/internal/clientcmd"
	"nova/cmd/internal/cmdio"
	"nova/cmd/internal/connect"
	"nova/cmd/internal/target"
	"nova/internal/human"
	"nova/internal/remedy"
	"nova/prod/client"
	"nova/prod/proof"
	"nova/prod/s2"
	"nova/prod/status"
)

// erasureFlags make nova why a question about an erasure.
type erasureFlags struct {
	remote        clientcmd.Remote
	basin, prefix string
	deletedAt     time.Time
}

func (e *erasureFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&e.prefix, "prefix", "", "instead of WHAT: prove the erasure of the streams whose names begin with this, such as users/42/")
	f.Func("deleted-at", "the `time` that nova stream delete has printed; it needs --basin, and WHAT is then only the name of a stream", func(text string) (err error) {
		e.deletedAt, err = human.ParseTime(text, time.Now(), human.Past)
		return err
	})
	f.StringVarP(&e.basin, "basin", "b", client.DefaultBasin, "with --prefix or --deleted-at: basin of the streams")
	cmdio.OnlyOnCommandLine(f, "prefix") // NOVA_PREFIX may be meant for nova token.
	cmdio.OnlyOnCommandLine(f, "deleted-at")
	e.remote.Register(f)
}

var metastoreFlags = []string{"data", "etcd", "postgres"}

func asksAboutErasure(c *cobra.Command) bool {
	return c.Flags().Changed("prefix") || c.Flags().Changed("deleted-at")
}

// checkWhyArgs runs before variables set any flag.
func checkWhyArgs(c *cobra.Command, given []string) error {
	isTyped := c.Flags().Changed
	switch {
	case isTyped("prefix") && len(given) > 0:
		return cli.Usage(c, errors.New("give either a name, or --prefix"))
	case isTyped("deleted-at") && !isTyped("basin"):
		return cli.Usage(c, errProofWithoutBasin(c, given))
	case isTyped("prefix"):
		return nil
	case !isTyped("deleted-at") && isTyped("basin"):
		return cli.Usage(c, errors.New("--basin needs --prefix or --deleted-at: any other question names a stream as basin/stream"))
	case !isTyped("deleted-at") && isTyped("server") && !slices.ContainsFunc(metastoreFlags, isTyped):
		return cli.Usage(c, errors.New("--server needs --prefix or --deleted-at: any other question needs the metastore, such as --data"))
	}
	return cli.Args(cobra.ExactArgs(1))(c, given)
}

// errProofWithoutBasin refuses to guess the basin. Other questions name a stream as basin/stream, and a proof would
// call a stream of that whole name gone.
func errProofWithoutBasin(c *cobra.Command, given []string) error {
	const rule = "--deleted-at needs --basin on the command line, and a name or prefix that does not include the basin"
	flag, name := "--prefix ", c.Flag("prefix").Value.String()
	if len(given) > 0 {
		flag, name = "", given[0]
	}
	if basin, rest, _ := strings.Cut(name, "/"); rest != "" && s2.CheckBasinName(basin) == nil {
		return fmt.Errorf("%s: if %s is the basin, give --basin %[2]s %s%s", rule, basin, flag, remedy.Argument(rest))
	}
	return errors.New(rule + ": use the command that the deletion has printed")
}

// explain asks a server, unless the command line names a metastore.
func (e *erasureFlags) explain(ctx context.Context, c *cmdio.Call, cl *connect.ClusterFlags, given []string) (status.Explanation, error) {
	q := s2.ErasureQuery{Basin: e.basin, Prefix: e.prefix, DeletedAt: max(e.deletedAt.UnixMilli(), 0)}
	badName := client.CheckPrefix(e.prefix)
	if len(given) > 0 {
		q.Stream, badName = given[0], s2.CheckStreamName(given[0])
	}
	if err := cmp.Or(badName, s2.CheckBasinName(e.basin)); err != nil {
		return status.Explanation{}, cli.Usage(c, err)
	}
	var answer s2.Erasure
	var err error
	if slices.ContainsFunc(metastoreFlags, func(flag string) bool { return c.Target.Source(flag) == target.Typed }) {
		err = cl.WithOverview(ctx, c, func(o *status.Overview) (err error) {
			answer, err = proof.Ask(ctx, o.Metadata, q)
			return err
		})
	} else {
		answer, err = e.remote.AskErasure(c, q)
	}
	return status.ExplainErasure(answer, q.DeletedAt, c.Speller()), err
}
