package postgres

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/jackc/pgservicefile"
	"github.com/jackc/pgx/v5/pgconn"

	"nova/internal/human"
)

// withoutWeakPasswords is a value of require_auth. Whoever poses as the server can reuse the password that it gets
// in clear text or as an MD5 hash, but not the proof that SCRAM sends.
const withoutWeakPasswords = "!password,!md5"

// hosts returns the settings for each host. It reads the password file and the certificates, so
// that a new connection uses those of the moment.
//
// For another machine the defaults are stricter than libpq's. It needs TLS unless something gives an sslmode.
// If TLS is required and verifies nothing, the server gets no weak password unless require_auth allows that.
func (c *Config) hosts() ([]*pgconn.Config, error) {
	hosts, err := c.parseHosts(c.URL)
	if err != nil {
		return nil, err
	}
	var all []*pgconn.Config
	for i, host := range hosts {
		if host.isRemote() && host.prefersTLS() && !c.givesSSLMode() {
			strict, err := c.parseHosts(c.urlWith("sslmode", "require"))
			if err != nil {
				return nil, err
			}
			host = strict[i]
			if host.prefersTLS() { // The last keyword has taken the added one for its value.
				return nil, malformed("its last keyword has no value")
			}
		}
		if host.isRemote() && host.requiresUnverifiedTLS() {
			host.RequireAuth = cmp.Or(host.RequireAuth, withoutWeakPasswords)
		}
		all = append(all, host.Config)
	}
	return all, nil
}

// parsedHost is one host of a URL.
type parsedHost struct {
	*pgconn.Config
	ip string // from hostaddr; "": the name is looked up
}

func (h parsedHost) isRemote() bool {
	network, _ := pgconn.NetworkAddress(h.Host, h.Port)
	return network != "unix" && !human.ReachesThisMachine(cmp.Or(h.ip, h.Host))
}

// prefersTLS reports whether the sslmode is prefer, which is libpq's default.
func (h parsedHost) prefersTLS() bool {
	isPlain := func(try *pgconn.FallbackConfig) bool { return try.TLSConfig == nil }
	return h.TLSConfig != nil && slices.ContainsFunc(h.Fallbacks, isPlain)
}

// requiresUnverifiedTLS reports whether the sslmode is require, without a root certificate.
func (h parsedHost) requiresUnverifiedTLS() bool {
	if h.TLSConfig == nil || h.prefersTLS() {
		return false
	}
	return h.TLSConfig.InsecureSkipVerify && h.TLSConfig.VerifyPeerCertificate == nil
}

// givesSSLMode reports whether the URL, a variable or a service has an sslmode. pgx does not tell that from its default.
func (c *Config) givesSSLMode() bool {
	if c.setting("sslmode", "PGSSLMODE") != "" {
		return true
	}
	home, _ := os.UserHomeDir() // Without one, pgx has found no service there either.
	path := cmp.Or(c.setting("servicefile", "PGSERVICEFILE"), filepath.Join(home, ".pg_service.conf"))
	file, err := pgservicefile.ReadServicefile(path)
	if err != nil {
		return false
	}
	service, err := file.GetService(c.setting("service", "PGSERVICE"))
	return err == nil && service.Settings["sslmode"] != ""
}

// assignment matches a setting of a URL or of a keyword string. It has the name, and the value with or without quotes.
var assignment = regexp.MustCompile(`(?:^|[\s?&])(\w+)\s*=\s*(?:'([^']*)'|([^\s&]*))`)

// setting returns a setting of the URL, or else its variable.
func (c *Config) setting(name, variable string) string {
	value := os.Getenv(variable)
	for _, found := range assignment.FindAllStringSubmatch(c.URL, -1) {
		if found[1] != name {
			continue
		}
		value = found[2] + found[3]
		if c.isURL() {
			value, _ = url.PathUnescape(value) // pgx has refused a malformed one.
		}
	}
	return value
}
