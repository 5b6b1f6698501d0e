package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/spf13/cobra"

	"nova/cmd/internal/upload"
	"nova/internal/datadir"
	"nova/internal/human"
	"nova/prod/daemon"
	"nova/prod/overview"
	"nova/prod/s3store"
)

func newBackupCopy() *cobra.Command {
	cl := clusterFlags{withoutEtcd: true}
	var logs logFlags
	var to string
	var o upload.Order
	var asJSON bool
	c := &cobra.Command{
		Use: "copy --data DIR --to (DIR | s3://NAME/PREFIX)", Short: "Copy the records and backups to a directory or a bucket", Args: args(cobra.NoArgs),
		Long: `Copies the objects of a server, which may be running. The copy has everything that was
acknowledged before the command began. A repeat copies what is new, and removes what is
gone. If it is interrupted, the earlier copy stays usable.

To restore, run nova serve --restore with the copy as --data, or with a new --data and
--bucket local=s3://NAME. That server then owns the copy. To move the server to a
bucket, stop it and start it with --bucket local=s3://NAME: it copies the rest itself.

Only a cluster with one bucket, or none, can be copied. The flags for S3 hold for both sides.`,
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) (err error) {
			if o.Log, _, err = cl.parsed(&logs, func() error { return checkTarget(to) }); err != nil {
				return usage(c, err)
			}
			if o.From, err = cl.s3(ctx); err != nil {
				return err
			}
			if o.Store, o.ToDir = cl.standard[0], to; strings.Contains(to, "://") {
				if o.To, err = cl.otherBucket(ctx, o.Store, to); err != nil {
					return err
				}
				o.ToDir = ""
			}
			r, err := upload.Copy(ctx, o)
			switch {
			case err != nil:
				return err
			case asJSON:
				return printJSON(c.OutOrStdout(), r)
			}
			_, err = io.WriteString(c.OutOrStdout(), escapedLines([]string{
				fmt.Sprintf("copied %s (%s), and removed %d", human.Count(r.Added, "object"), overview.Bytes(r.AddedBytes), r.Removed),
				fmt.Sprintf("%s has everything acknowledged before %s, in %s (%s)", r.To, overview.Moment(r.Began), human.Count(r.Objects, "object"), overview.Bytes(r.Bytes)),
			}))
			return err
		}),
	}
	f := c.Flags()
	f.StringVar(&to, "to", "", "directory on another disk, or s3://NAME/PREFIX; it must be empty or hold an earlier copy")
	f.BoolVar(&o.AcceptLoss, "accept-loss", false, "copy although objects of the source are missing or damaged, and replace an earlier copy that may have them")
	f.StringVar(&o.Cluster, "cluster", "", aboutWhichCluster)
	f.BoolVar(&asJSON, "json", false, "JSON instead of text")
	cl.register(f)
	logs.register(f, "info")
	return c
}

func checkTarget(to string) (err error) {
	if to == "" {
		return errors.New("give --to, a directory or s3://NAME")
	} else if strings.Contains(to, "://") {
		_, err = parseBucket(to)
	}
	return err
}

// otherBucket is how a bucket is reached that stands in for a store of the cluster.
func (c *clusterFlags) otherBucket(ctx context.Context, store, bucket string) (s3store.Config, error) {
	address, err := parseBucket(bucket)
	if err != nil {
		return s3store.Config{}, err
	}
	other := clusterFlags{s3Flags: c.s3Flags, standard: []string{store}}
	address.known = store
	other.objectsDir, other.keyPrefix, other.addresses = "", "", []bucketAddress{address}
	return other.s3(ctx)
}

func newBucketFinishMove() *cobra.Command {
	cl := clusterFlags{looks: true}
	var logs logFlags
	c := &cobra.Command{
		Use: "finish-move --data DIR", Short: "Remove the files of a server that has moved to a bucket", Args: args(cobra.NoArgs),
		Long: `Removes DIR/objects, which a server no longer uses once it has started with
--bucket local=s3://NAME. That server must be running. The command refuses unless the
move is recorded in the directory and in the bucket, and the bucket passes nova verify.`,
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			dir := c.Flags().Lookup("data").Annotations[servedDir]
			if dir == nil {
				return usage(c, errors.New("give --data, the directory of the server"))
			}
			move, err := datadir.Move(dir[0])
			if err != nil {
				return err
			} else if move == "" {
				return fmt.Errorf("nothing is removed: %s records no move to a bucket. Run nova backup copy, stop the server, and start it with --bucket local=s3://NAME", dir[0])
			}
			return cl.withCluster(ctx, c, &logs, nil, func(on *cluster, _ *slog.Logger) error {
				to, err := cl.s3(ctx)
				if err == nil {
					err = upload.CheckReceipt(ctx, to, on.Identity().Cluster, move)
				}
				if err == nil {
					err = requireIntact(ctx, on.Cluster)
				}
				if err != nil {
					return fmt.Errorf("nothing is removed: %w", err)
				}
				if err := upload.RemoveFiles(dir[0]); err != nil {
					return err
				}
				_, err = io.WriteString(c.OutOrStdout(), escapedLines([]string{"the bucket has every record, and " + datadir.ObjectsDir(dir[0]) + " is removed"}))
				return err
			})
		}),
	}
	cl.register(c.Flags())
	logs.register(c.Flags(), "warn")
	return c
}

// requireIntact reads every object, and checks the invariants.
func requireIntact(ctx context.Context, on *daemon.Cluster) error {
	v, err := on.Verify(ctx, daemon.VerifyOptions{})
	if err != nil || v.OK {
		return err
	}
	return fmt.Errorf("the bucket has violations such as %v, and the old files may help to repair them: see nova verify", v.Breaches[0])
}
