package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// connectTimeout is the default of connect_timeout, which applies to each host.
const connectTimeout = 5 * time.Second

// parseHosts returns the settings for each host of c.URL, or of a variant of it, by libpq's rules.
func (c *Config) parseHosts(text string) ([]parsedHost, error) {
	if err := checkFiles(text); err != nil {
		return nil, err
	}
	all, err := pgconn.ParseConfig(text)
	if err != nil {
		return nil, unparsed(parseProblem(err))
	}
	all.ConnectTimeout = cmp.Or(all.ConnectTimeout, connectTimeout)
	first := &pgconn.FallbackConfig{Host: all.Host, Port: all.Port, TLSConfig: all.TLSConfig}
	tries := append([]*pgconn.FallbackConfig{first}, all.Fallbacks...)
	if mayShowPassword(all, tries) {
		return nil, malformed("a separator is misplaced")
	}
	all.Database = cmp.Or(all.Database, all.User)
	if err := takeClientSettings(all.RuntimeParams, tries); err != nil {
		return nil, err
	}
	addresses := cmp.Or(all.RuntimeParams["hostaddr"], os.Getenv("PGHOSTADDR"))
	delete(all.RuntimeParams, "hostaddr")
	var password string
	if c.ReadPassword != nil {
		if password, err = c.ReadPassword(); err != nil {
			return nil, err
		}
	}
	var hosts []parsedHost
	var host *pgconn.Config
	for _, try := range tries {
		if host != nil && host.Host == try.Host && host.Port == try.Port { // with TLS and without
			host.Fallbacks = append(host.Fallbacks, try)
			continue
		}
		host = new(*all) // Copy would lose the client certificate, which pgx finds by the address of a TLSConfig.
		host.Host, host.Port, host.TLSConfig, host.Fallbacks = try.Host, try.Port, try.TLSConfig, nil
		host.Password = cmp.Or(password, c.passwordFor(host))
		hosts = append(hosts, parsedHost{Config: host})
	}
	return hosts, useAddresses(hosts, addresses)
}

// passwordFor parses the URL again for one host. pgx searches the password file only for the first
// host, and without the default name of the database.
func (c *Config) passwordFor(host *pgconn.Config) string {
	narrowed := c.urlWith("host", host.Host, "port", strconv.Itoa(int(host.Port)), "dbname", host.Database)
	if one, err := pgconn.ParseConfig(narrowed); err == nil {
		return one.Password
	}
	return host.Password
}

func (c *Config) isURL() bool {
	return strings.HasPrefix(c.URL, "postgres://") || strings.HasPrefix(c.URL, "postgresql://")
}

// userPart matches a URL up to its host. A password may have a question mark that begins no settings.
var userPart = regexp.MustCompile(`^\w+://[^@/]*@`)

// urlWith returns c.URL with settings that replace its own: names and values in turn.
func (c *Config) urlWith(settings ...string) string {
	quote := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace
	text := c.URL
	for i := 0; i < len(settings); i += 2 {
		switch name, value := settings[i], settings[i+1]; {
		case !c.isURL():
			text += " " + name + "='" + quote(value) + "'"
		case strings.HasSuffix(text, "?") || strings.HasSuffix(text, "&"):
			text += name + "=" + url.PathEscape(value)
		case strings.Contains(userPart.ReplaceAllString(text, ""), "?"):
			text += "&" + name + "=" + url.PathEscape(value)
		default:
			text += "?" + name + "=" + url.PathEscape(value)
		}
	}
	return text
}

// useAddresses applies hostaddr.
func useAddresses(hosts []parsedHost, list string) error {
	if list == "" {
		return nil
	}
	addresses := strings.Split(list, ",")
	for i, host := range hosts {
		if len(addresses) != len(hosts) || net.ParseIP(addresses[i]) == nil || strings.HasPrefix(host.Host, "/") {
			return malformed("hostaddr needs a host name for each IP address")
		}
		hosts[i].ip = addresses[i]
		host.LookupFunc = func(context.Context, string) ([]string, error) { return addresses[i : i+1], nil }
	}
	return nil
}

// takeClientSettings removes the settings of libpq that pgx would send to the server.
func takeClientSettings(settings map[string]string, tries []*pgconn.FallbackConfig) error {
	take := func(name, variable string) string {
		defer delete(settings, name)
		return cmp.Or(settings[name], os.Getenv(variable))
	}
	settings["application_name"] = cmp.Or(settings["application_name"], take("fallback_application_name", ""), "nova")
	for _, needless := range []string{
		"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count", "tcp_user_timeout",
		"load_balance_hosts", "sslcompression",
	} {
		delete(settings, needless)
	}
	if take("gssencmode", "PGGSSENCMODE") == "require" || take("sslcrl", "PGSSLCRL")+take("sslcrldir", "PGSSLCRLDIR") != "" {
		return errors.New("sslcrl, sslcrldir and gssencmode=require are not supported: remove them from PostgreSQL's URL and variables")
	}
	versions := map[string]uint16{"": 0, "TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}
	least, knownLeast := versions[take("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION")]
	most, knownMost := versions[take("ssl_max_protocol_version", "PGSSLMAXPROTOCOLVERSION")]
	if !knownLeast || !knownMost {
		return malformed("a version of TLS is neither TLSv1.2 nor TLSv1.3")
	}
	for _, try := range tries {
		if try.TLSConfig != nil {
			try.TLSConfig.MinVersion, try.TLSConfig.MaxVersion = least, most
		}
	}
	return nil
}

// unparsed adds advice for the files of TLS, which pgx reads while it parses a URL.
func unparsed(problem string) error {
	if !strings.Contains(problem, "TLS, ") {
		return malformed(problem)
	}
	return fmt.Errorf("%w. Certificates and keys must be readable PEM files, and an encrypted key "+
		"must be in the format of openssl pkey -traditional", malformed(problem))
}

func malformed(problem string) error {
	return fmt.Errorf("the PostgreSQL URL is invalid (%s): write postgres://USER@HOST:PORT/DATABASE?NAME=VALUE, "+
		"and put the password in PGPASSWORD or percent-encode it", problem)
}

// parseProblem returns the part of pgx's error that quotes nothing: in a malformed URL, any text may be
// the password.
func parseProblem(err error) string {
	parse, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return "it cannot be parsed"
	}
	parse.ConnString = ""
	_, problem, _ := strings.Cut(parse.Error(), ": ")
	problem = strings.Replace(problem, "TLS (", "TLS, ", 1)
	if i := strings.IndexAny(problem, ":()"); i >= 0 {
		problem = problem[:i]
	}
	return strings.TrimSpace(problem)
}

var settingName = regexp.MustCompile(`^[\w.]+$`)

// mayShowPassword reports whether part of a password may have been taken for something that errors quote.
func mayShowPassword(c *pgconn.Config, tries []*pgconn.FallbackConfig) bool {
	for _, try := range tries {
		if strings.ContainsAny(try.Host, "@=") {
			return true
		}
	}
	for name, value := range c.RuntimeParams {
		if !settingName.MatchString(name) || strings.Contains(value, "password=") {
			return true
		}
		if name != "application_name" && strings.Contains(value, "@") {
			return true
		}
	}
	return strings.ContainsAny(c.Database, "@=") || strings.ContainsAny(c.User, ":=")
}

func addressOf(host *pgconn.Config) string {
	_, address := pgconn.NetworkAddress(host.Host, host.Port)
	return address
}

func describe(hosts []*pgconn.Config) string {
	var addresses []string
	for _, host := range hosts {
		addresses = append(addresses, addressOf(host))
	}
	return hosts[0].User + "@" + strings.Join(addresses, ",") + "/" + hosts[0].Database
}

// requirePrimary also has the server notice a client whose machine has vanished, which could otherwise
// keep a connection for hours, or the lock if the last bytes of a call were lost. It sends no SET if the
// role has these settings, because RDS Proxy no longer shares a connection after one.
func requirePrimary(ctx context.Context, c *pgconn.PgConn) (writable bool, err error) {
	results, err := c.Exec(ctx, `SELECT pg_is_in_recovery(), current_setting('transaction_read_only'),
		concat_ws(' ', current_setting('tcp_keepalives_idle'), current_setting('tcp_keepalives_interval'), current_setting('tcp_keepalives_count'))`).ReadAll()
	if err != nil {
		return false, err
	}
	answer := results[0].Rows[0]
	if string(answer[0]) != "f" {
		return false, ErrStandby
	}
	if string(answer[2]) != "15 5 3" {
		err = c.Exec(ctx, `SET tcp_keepalives_idle = 15; SET tcp_keepalives_interval = 5; SET tcp_keepalives_count = 3`).Close()
	}
	return string(answer[1]) == "off", err
}

// explainLogin says why a host has given no connection, and what to do.
func (c *Config) explainLogin(err error) error {
	if errors.Is(err, ErrStandby) {
		return ErrStandby
	}
	lines := strings.Split(cmp.Or(errors.Unwrap(err), err).Error(), "\n")
	cause, code := lines[len(lines)-1], ""
	if answer, ok := errors.AsType[*pgconn.PgError](err); ok {
		cause, code = answer.Message, answer.Code
	}
	poolerSays := func(words string) bool { return code == codeProtocol && strings.Contains(cause, words) }
	switch {
	case code == codePassword || poolerSays("authentication failed"):
		return fmt.Errorf("%s: check the user, and the password in PGPASSWORD, the password file or the URL", cause)
	case code == codeLogin:
		return fmt.Errorf("%s: check the user, sslmode, sslcert and the server's pg_hba.conf", cause)
	case code == codeNoDatabase || poolerSays("no such database"):
		return fmt.Errorf("%s: check its name, or run CREATE DATABASE", cause)
	case code == codeNoRight:
		return fmt.Errorf("%s: %s", cause, grantRights)
	case code == codeNoSetting || poolerSays("startup parameter"):
		if strings.Contains(c.URL, "password") { // The name may be the rest of the password.
			cause = "the server does not know a parameter"
		}
		return fmt.Errorf("%s: remove it from the URL", cause)
	case code == codeTooMany:
		return refusal{fmt.Errorf("%s: close other sessions, or raise max_connections or the connection limit", cause), noneFree}
	case code != "" && !strings.HasPrefix(code, classRestarting):
		return refusal{fmt.Errorf("%s: check the server, and any pooler in front of it", cause), likelyOutage}
	case strings.Contains(cause, withoutWeakPasswords):
		return fmt.Errorf("%s: only a verified server gets the password in clear text or as an MD5 hash: "+
			"give sslrootcert with the server's certificate authority, or let the server use SCRAM", cause)
	case strings.Contains(cause, "require_auth"):
		return fmt.Errorf("%s: check require_auth and the server's pg_hba.conf", cause)
	case strings.Contains(cause, "refused TLS"):
		return fmt.Errorf("%s: turn TLS on in the server, or give sslmode=disable if nobody else can read this network", cause)
	case strings.Contains(cause, "x509:") || strings.Contains(cause, "tls:"):
		return fmt.Errorf("%s: check sslmode, sslrootcert and the server's certificate", cause)
	}
	return fmt.Errorf("%w (%s)", ErrUnavailable, cause)
}
