package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/spf13/cobra"

	"nova/internal/reload"
	"nova/prod/cache"
)

// The variables with the key pairs of an object cache. Its clients must have one of them.
// Processes with --object-cache-instances use the first.
const (
	cacheKeyEnv     = "NOVA_CACHE_ACCESS_KEY_ID"
	cacheSecretEnv  = "NOVA_CACHE_SECRET_ACCESS_KEY"
	readerKeyEnv    = "NOVA_CACHE_READER_ACCESS_KEY_ID"
	readerSecretEnv = "NOVA_CACHE_READER_SECRET_ACCESS_KEY"
)

// cacheCredentials is the key pair with which auditors ask the object cache; nil: the same as for
// the store.
func cacheCredentials() (aws.CredentialsProvider, error) { return keyPair(cacheKeyEnv, cacheSecretEnv) }

// keyPair reads a key pair from two variables of the environment; nil: there is none.
func keyPair(idEnv, secretEnv string) (aws.CredentialsProvider, error) {
	id, secret := os.Getenv(idEnv), os.Getenv(secretEnv)
	if (id == "") != (secret == "") {
		return nil, fmt.Errorf("only one of %s and %s is set: set both, or neither", idEnv, secretEnv)
	}
	if id == "" {
		return nil, nil
	}
	return credentials.NewStaticCredentialsProvider(id, secret, ""), nil
}

// cacheClients are the key pairs that a cache takes.
func cacheClients() (auditors, readers aws.CredentialsProvider, err error) {
	if auditors, err = cacheCredentials(); err == nil {
		readers, err = keyPair(readerKeyEnv, readerSecretEnv)
	}
	if id := os.Getenv(readerKeyEnv); id != "" && (id == os.Getenv(cacheKeyEnv) || auditors == nil && id == os.Getenv("AWS_ACCESS_KEY_ID")) {
		err = fmt.Errorf("%s is the access key of the auditors, who may delete: give readers another", readerKeyEnv)
	}
	return auditors, readers, err
}

func newCache() *cobra.Command {
	var logs logFlags
	var cl clusterFlags // only how S3 is reached, and the buckets
	var listen, cluster string
	var cacheMiB, objectMiB int64
	var life time.Duration
	c := &cobra.Command{
		Use:   "cache --s3 URL",
		Short: "Run an instance of an object cache",
		Long: `Serves reads and deletes of a cluster's objects over S3, with path-style
addresses. Small objects are answered from memory, everything else is sent on to
the store at --s3. Give the instances' addresses to the auditors, as
--object-cache-instances: what they delete then leaves no cached copy behind. A
key belongs to one instance, by rendezvous hashing over the addresses as they
were given.

Requests are checked, and signed again for the store with the credentials of
the usual AWS settings. Buckets other than the cluster's are refused, and
so is every write. Two access keys are accepted, from the environment:

  ` + cacheKeyEnv + `, ` + cacheSecretEnv + `
      reads and deletes. Auditors have it in their environment as well. None: the
      credentials of the store, which will not do if those come from a role.
  ` + readerKeyEnv + `, ` + readerSecretEnv + `
      only reads. None: only the first is taken.`,
		Args: args(cobra.NoArgs),
		RunE: action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			log, err := logs.logger()
			if err == nil && (cacheMiB < 1 || cacheMiB > 1<<30 || objectMiB < 1 || objectMiB > cacheMiB || life <= 0) {
				err = fmt.Errorf("--cache-mib is %d, --object-mib %d, --life %v: the memory has at least 1 MiB, an object no more than all of it, and a life is above zero", cacheMiB, objectMiB, life)
			}
			if err == nil && cl.scheme() != "s3" {
				err = errCacheNeedsS3
			}
			if err == nil && cl.endpoint == "" {
				err = errors.New("--s3 is empty: give the address of the store")
			}
			if err == nil {
				err = withoutPasswords([]string{cl.endpoint})
			}
			if err != nil {
				return usage(c, err)
			}
			auditors, readers, err := cacheClients()
			if err != nil {
				return err
			}
			cl.noteDefaultBuckets(ctx, log)
			s3, err := cl.s3(ctx)
			if err != nil {
				return err
			}
			prefix, err := s3.Root()
			if prefix != "" && cluster == "" {
				err = errors.New("--s3-prefix is given without --cluster: give the cluster's id, as nova init prints it")
			}
			if err != nil {
				return usage(c, err)
			}
			if cluster != "" {
				prefix += cluster + "/"
			}
			buckets := slices.Concat(cl.standard, cl.express)
			for i, known := range buckets {
				buckets[i] = cmp.Or(s3.Renamed[known], known)
			}
			p, err := cache.New(cache.Config{URL: s3.URL, Buckets: buckets, Prefix: prefix, Region: s3.Region, RootCAs: s3.RootCAs,
				Credentials: s3.Credentials, Auditors: auditors, Readers: readers, Bytes: cacheMiB << 20, Object: objectMiB << 20, Life: life, Log: log})
			if err != nil {
				return usage(c, err)
			}
			if renewed, ok := s3.Credentials.(*reload.Credentials); ok {
				go renewed.Watch(ctx, log, func(error) {})
			}
			w := newWeb(log)
			if _, err = w.serve(listen, "S3 clients", p); err != nil {
				return err
			}
			err = asFailure(w.Wait(ctx, nil))
			s := p.Stats()
			log.Info("closing", "hits", s.Hits, "misses", s.Misses, "passed", s.Passed, "deletes", s.Deletes, "bytes", s.Bytes)
			return errors.Join(err, w.Run())
		}),
	}
	f := c.Flags()
	f.StringVar(&listen, "listen", "127.0.0.1:9300", "address for S3 clients")
	cl.registerLocation(f, "address of the store's S3 endpoint")
	cl.registerBuckets(f)
	f.StringVar(&cluster, "cluster", "", "id of the cluster, as nova init prints it, where other clusters share its buckets (none: all objects of the buckets)")
	f.Int64Var(&cacheMiB, "cache-mib", 1024, "memory for objects, in MiB")
	f.Int64Var(&objectMiB, "object-mib", 16, "size of the largest object that is cached, in MiB")
	f.DurationVar(&life, "life", 10*time.Minute, "how long a copy is cached, and so how long it outlives a delete that bypassed the cache")
	logs.register(f, "info")
	return c
}
