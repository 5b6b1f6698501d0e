package store

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"nova/core"
	"nova/internal/reload"
	"nova/prod/driver"
	"nova/prod/store/provider"
)

// This file chooses by the kind of a store. Other code asks provider.About what the store can do, or calls its medium.

// medium holds a store's objects: a server (remote), or a Backend (local). Its keys are complete.
type medium interface {
	// perform performs any operation but core.KList, once.
	perform(ctx context.Context, op core.Op, body *driver.Body) (core.Reply, error)
	openObject(ctx context.Context, kind core.Kind, key string, off, n int64) (io.ReadCloser, core.Reply, error)
	deleteSome(ctx context.Context, keys []string, replies []core.Reply) error
	overwrite(ctx context.Context, key string, body *driver.Body, notAfter core.Ms) error
	writtenAt(ctx context.Context, key string) (core.Ms, error)

	listKeys(l *listing, op core.Op) (core.Reply, error)
	hasKeys(l *listing, prefix string) (bool, error)
	// folders lists the folders in the root. Some may be empty by now.
	folders(l *listing) ([]string, error)

	// openFresh reads the cluster's object, past any cache, and putIdentity writes it.
	openFresh(ctx context.Context, via provider.Sender, key string) (io.ReadCloser, error)
	putIdentity(ctx context.Context, key, text string, replace bool) error

	runChecks(p *probe) (Abilities, error)
	// putExpired sends a create as if it had been made at an earlier time, and had a minute.
	putExpired(p *probe, o core.Obj, then core.Ms) (core.Reply, error)
}

type (
	remote struct{ *Store }
	local  struct{ *Store }
)

// protocol is what an endpoint does in its provider's own way.
type protocol struct {
	attach   func(*Store) error // gives a new store its medium
	firstPut func(*probe) error
	settings []check
	// inspect reads the bucket's settings. It may write and delete the key scratch, unless that is empty.
	inspect func(p *probe, scratch string) (provider.Settings, error)
}

// About says what the stores of a configuration can do.
func (c Config) About() provider.About {
	switch {
	case c.Backend != nil:
		_, dir := c.Backend.Location()
		return provider.About{Name: "a directory", URL: dir, RefusesLateWrites: true, ChecksCRC: true, BatchDeletes: true}
	case c.Cloud != nil:
		return c.Cloud.About()
	}
	renewed, _ := c.Credentials.(*reload.Credentials)
	return provider.About{
		Name: "S3", Scheme: "s3", URL: c.URL, Credentials: renewed,
		Permissions: "policies must allow s3:PutObject with a signature in the query and an unsigned payload; " +
			"one that demands SSE-KMS needs --s3-kms-key",
		ToOverwrite: "policies must allow this one key to be overwritten, without s3:if-none-match; ",
		Networked:   true, KeepsDeleted: true, RefusesLateWrites: true, ChecksCRC: true, Multipart: true, BatchDeletes: true,
	}
}

// About says what the endpoint's stores can do. Without an endpoint they can do nothing.
func (e *Endpoint) About() provider.About {
	if e == nil {
		return provider.About{}
	}
	return e.about
}

func (e *Endpoint) chooseProtocol(c *Config) error {
	switch {
	case c.Backend != nil:
		e.useBackend(c.Backend)
	case c.Cloud != nil:
		e.useCloud(c.Cloud)
	default:
		return e.useS3(c)
	}
	return nil
}

func (e *Endpoint) useBackend(b Backend) {
	e.backend = b
	e.inspect = func(*probe, string) (none provider.Settings, _ error) { return none, nil }
	e.attach = func(s *Store) error {
		if only, _ := b.Location(); s.bucket != only {
			return fmt.Errorf("%s holds only the bucket %s, and not %s: move it to S3 before you add buckets", e.url, only, s.bucket)
		}
		s.medium = local{s}
		return nil
	}
}

func (e *Endpoint) useCloud(cloud provider.Cloud) {
	e.cloud, e.counts.cloud = cloud, cloud
	e.protocol = protocol{firstPut: (*probe).firstPlainPut, settings: []check{settingsCheck}, inspect: (*probe).inspectCloud}
	e.attach = func(s *Store) error {
		if s.express {
			return fmt.Errorf("%s has no directory buckets: leave out --express-directory", e.about.Name)
		}
		s.medium, s.objects = remote{s}, cloud.Bucket(s.bucket)
		return nil
	}
}

func (e *Endpoint) useS3(c *Config) error {
	if c.Credentials == nil {
		if c.AccessKey == "" || c.SecretKey == "" {
			return fmt.Errorf("connect to S3 at %q: no credentials: give an access key and a secret key, or a provider", c.URL)
		}
		c.Credentials = credentials.NewStaticCredentialsProvider(c.AccessKey, c.SecretKey, "")
	}
	e.options = s3.Options{
		Region:       c.Region,
		Credentials:  c.Credentials,
		UsePathStyle: c.URL != "" && !c.HostStyle,
		// Nova alone decides what is sent twice.
		Retryer:                      aws.NopRetryer{},
		RequestChecksumCalculation:   aws.RequestChecksumCalculationWhenRequired,
		ResponseChecksumValidation:   aws.ResponseChecksumValidationWhenRequired,
		ContinueHeaderThresholdBytes: -1, // Expect: 100-continue would cost each large PUT a round trip.
		HTTPSignerV4:                 newSigner(c.Now),
		ExpressCredentials:           &sessions{e: e, byBucket: map[string]*session{}},
	}
	if c.URL == "" && c.FIPS {
		e.options.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
	}
	if c.URL == "" && c.DualStack {
		e.options.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
	}
	if c.URL != "" {
		e.options.BaseEndpoint = aws.String(c.URL)
	}
	e.client = s3.New(e.options, over(e.http))
	e.protocol = protocol{firstPut: (*probe).firstPut, settings: s3SettingsChecks, inspect: (*probe).inspectS3}
	e.attach = func(s *Store) error {
		s.medium, s.objects = remote{s}, &s3Bucket{e: e, name: s.bucket, express: s.express}
		s.client = s3.New(e.options, over(s.http))
		return nil
	}
	return nil
}
