package store

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"nova/core"
	"nova/core/format"
	"nova/internal/reload"
	"nova/internal/remedy"
	"nova/prod/store/provider"
)

// Config says how an endpoint is reached.
type Config struct {
	// URL is the endpoint; "" is AWS itself, in Region.
	URL string
	// Region is signed into every request; "" is us-east-1.
	Region string
	// AccessKey and SecretKey are static credentials; or give Credentials.
	AccessKey, SecretKey string
	Credentials          aws.CredentialsProvider
	// HostStyle puts the bucket into the host name. With a URL, path style is
	// the default; AWS is always addressed by host.
	HostStyle bool
	// FIPS and DualStack choose among AWS's own endpoints. They do not count with a URL.
	FIPS, DualStack bool
	// RootCAs check the endpoint's certificate; nil are the system's.
	RootCAs *x509.CertPool
	// Prefix is a folder that holds all keys, such as "team/nova"; "" is the bucket's root.
	Prefix string
	// KMSKey is named in every write, for SSE-KMS; "" leaves encryption to the bucket.
	KMSKey string
	// AllowVersioning accepts a versioned bucket although no lifecycle rule is seen to expire its
	// noncurrent versions.
	AllowVersioning bool
	// AllowUnsafeLifecycle accepts lifecycle rules that may delete or archive live objects. They are still reported.
	AllowUnsafeLifecycle bool
	// InUse says that the buckets already hold a cluster, so that Probe only warns of a cost. Cluster implies it.
	InUse bool
	// SinglePut says that no multipart upload will be begun, so the store need not have them.
	SinglePut bool
	// Cluster is whose the buckets must be: its id stands before every key, and no
	// answer counts that another's bucket may have given (see the package comment).
	// Without one keys are as they are given, and every answer counts.
	Cluster format.Cluster
	// Dial makes the connections; nil dials TCP. A simulated cluster puts its network
	// here.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Transport sends the requests; nil is a transport over Dial with idle connections
	// enough for the driver's widths. With a Cluster there can be no other.
	Transport http.RoundTripper
	// Log is told when a bucket turns out not to be the Cluster's, when it is again, and
	// what a probe could not see; nil is slog's default.
	Log *slog.Logger
	// Now is the process's clock, by which a NotAfter is meant; nil is the wall
	// clock.
	Now func() core.Ms
	// Backend, unless nil, holds the objects in place of an S3 server. It implies SinglePut.
	Backend Backend
	// Cloud, unless nil, is the provider in place of S3, with its own address and credentials. It
	// implies SinglePut.
	Cloud provider.Cloud
	// Renamed gives the present name of each bucket that the cluster knows by another.
	Renamed map[string]string
	// Spell writes the commands that errors advise; may be nil.
	Spell remedy.Speller
}

// Endpoint is one server or account. On S3, parts are copied between its stores inside the server.
type Endpoint struct {
	protocol
	about   provider.About
	renewed *reload.Credentials // nil: the credentials are of another kind
	backend Backend             // nil: a server
	cloud   provider.Cloud      // nil: S3, or the backend
	renamed map[string]string
	spell   remedy.Speller

	url     string
	cluster format.Cluster
	root    string // Config.Root
	prefix  string // of every key: the root, then the cluster's id and a slash
	sse     types.ServerSideEncryption
	kmsKey  *string
	options s3.Options   // of every client
	client  *s3.Client   // believes every answer: what it asks for is whose a bucket is
	http    *http.Client // the client's
	dial    dialer
	tls     *tls.Config
	log     *slog.Logger
	now     func() core.Ms
	clock   clock
	counts  requestCounts
	habits  habits
	life    context.Context // ends with Close
	end     context.CancelFunc

	allowVersioning, allowUnsafeLifecycle, inUse bool

	singlePut     flag
	reads, writes usualLatency
	smallWrites   usualLatency

	mu     sync.Mutex
	stores map[core.Store]*Store
	idle   []*http.Client // whose idle connections Close closes
}

var validPrefix = regexp.MustCompile(`^(\w[\w.=-]*(/|$))*$`)

// Root returns Prefix as it stands before keys: empty, or with a slash at its end.
func (c Config) Root() (string, error) {
	if len(c.Prefix) > 128 || !validPrefix.MatchString(c.Prefix) {
		return "", fmt.Errorf("the key prefix %q is invalid: give folders such as team/nova, of letters, digits and _.=-, in at most 128 bytes", c.Prefix)
	}
	if c.Prefix == "" {
		return "", nil
	}
	return strings.TrimSuffix(c.Prefix, "/") + "/", nil
}

// Renewed returns the credentials, if they are of the kind that renews itself.
func (c Config) Renewed() *reload.Credentials { return c.About().Credentials }

// Connect prepares an endpoint. It sends nothing.
func Connect(c Config) (*Endpoint, error) {
	root, err := c.Root()
	if err != nil {
		return nil, err
	}
	if c.Region == "" {
		c.Region = "us-east-1"
	}
	if c.Now == nil {
		c.Now = func() core.Ms { return core.Ms(time.Now().UnixMilli()) }
	}
	about := c.About()
	c.URL = about.URL
	if c.Cluster.ID != "" && c.Transport != nil {
		return nil, fmt.Errorf("connect to the store at %q: the connections of a custom transport cannot be checked to reach the cluster's buckets: give Dial instead", c.URL)
	}
	if c.Dial == nil {
		c.Dial = dialTCP
	}
	renewed := c.Renewed()
	if c.Transport == nil {
		t := newTransport(c.Dial)
		t.TLSClientConfig = &tls.Config{RootCAs: c.RootCAs}
		if renewed != nil {
			reload.TLSPerConnection(t, renewed.TLS)
		}
		c.Transport = t
	}
	if c.Log == nil {
		c.Log = slog.Default()
	}
	e := &Endpoint{url: c.URL, root: root, prefix: root, cluster: c.Cluster, dial: c.Dial, tls: &tls.Config{RootCAs: c.RootCAs}, log: c.Log, now: c.Now, stores: map[core.Store]*Store{}}
	if c.Cluster.ID != "" {
		e.prefix += c.Cluster.ID + "/"
	}
	e.counts.bill.prefix = e.prefix
	if c.KMSKey != "" {
		e.sse, e.kmsKey = types.ServerSideEncryptionAwsKms, &c.KMSKey
	}
	e.renewed, e.about, e.renamed, e.spell = renewed, about, c.Renamed, c.Spell
	e.clock.now, e.allowVersioning = c.Now, c.AllowVersioning
	e.allowUnsafeLifecycle, e.inUse = c.AllowUnsafeLifecycle, c.InUse || isID(c.Cluster.ID)
	e.singlePut.Store(c.SinglePut || !about.Multipart)
	e.http = e.clientOver(c.Transport)
	if err := e.chooseProtocol(&c); err != nil {
		return nil, err
	}
	e.life, e.end = context.WithCancel(context.Background())
	return e, nil
}

// clientOver makes a client whose requests a transport sends. The caller holds mu, or is
// alone.
func (e *Endpoint) clientOver(t http.RoundTripper) *http.Client {
	h := &http.Client{Transport: &dated{next: t, clock: &e.clock, counts: &e.counts, renewed: e.renewed}, CheckRedirect: noRedirect}
	e.idle = append(e.idle, h)
	return h
}

func noRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }

// newTransport keeps as many idle connections as the driver has requests abreast.
// They are dropped early: a mutation sent on a connection that the server has just
// closed is an outcome that nobody knows. It uses no proxy.
func newTransport(dial dialer) *http.Transport {
	return &http.Transport{
		DialContext:         dial,
		TLSHandshakeTimeout: 5 * time.Second,
		MaxIdleConns:        1024,
		MaxIdleConnsPerHost: 512,
		IdleConnTimeout:     4 * time.Second, // S3 is reported to close after 5 s at the earliest.
		DisableCompression:  true,
		WriteBufferSize:     64 << 10,
		ReadBufferSize:      64 << 10,
	}
}

// Bucket describes one store of an endpoint.
type Bucket struct {
	Name string // of the bucket or container
	// Express marks a directory bucket: its listings are unsorted, and their
	// prefixes end in "/".
	Express bool
}

// NamesDirectory reports whether a name is that of a directory bucket. S3 gives its suffix to all of
// them, and to no other.
func NamesDirectory(name string) bool { return strings.HasSuffix(name, "--x-s3") }

// Store makes a store of one of the endpoint's buckets, known to the core as
// name.
func (e *Endpoint) Store(name core.Store, b Bucket) (*Store, error) {
	if name == "" || b.Name == "" {
		return nil, errors.New("make a store: it needs a name and a bucket")
	}
	b.Name = cmp.Or(e.renamed[b.Name], b.Name)
	e.mu.Lock()
	defer e.mu.Unlock()
	if old := e.stores[name]; old != nil && old.bucket != b.Name {
		return nil, fmt.Errorf("make store %s of bucket %s: it is bucket %s already: choose another name", name, b.Name, old.bucket)
	}
	s := &Store{e: e, name: name, bucket: b.Name, express: b.Express, http: e.http}
	s.noCRC.Store(!e.about.ChecksCRC)
	s.single.Store(!e.about.BatchDeletes)
	if e.cluster.ID != "" {
		s.guard = &guard{s: s, log: e.log}
		s.http = e.clientOver(s.guard.transport(e.dial))
	}
	if err := e.attach(s); err != nil {
		return nil, err
	}
	e.stores[name] = s
	return s, nil
}

// UseSinglePut turns Config.SinglePut on. The caller must begin no multipart upload from now on.
func (e *Endpoint) UseSinglePut() { e.singlePut.Store(true) }

// Close closes idle connections. Call it once nothing uses the stores any more.
func (e *Endpoint) Close() {
	e.end()
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, h := range e.idle {
		h.CloseIdleConnections()
	}
}

// store is a store of this endpoint, nil if it is another's.
func (e *Endpoint) store(name core.Store) *Store {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.stores[name]
}

// Serves reports whether a store is one of this endpoint's: whether a part can be
// copied from it inside the server.
func (e *Endpoint) Serves(name core.Store) bool { return e.store(name) != nil }

// Skew is how far the server's clock is ahead of the process's, measured from
// the dates of answers to within a second or so, and false before the first. A
// duty that deletes by its own clock must not run while it exceeds Dials.Skew
// (G11, C7).
func (e *Endpoint) Skew() (ahead core.Ms, known bool) {
	if e.backend != nil {
		return e.backend.Skew(), true
	}
	return e.clock.skew()
}
