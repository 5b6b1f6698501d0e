package postgres

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"nova/internal/testkit/pgtest"
	"nova/internal/testkit/tier"
)

// makeCredentials writes, as an operator would, all files that the logins name.
const makeCredentials = `umask 077
	certify() { name=$1; shift; openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $name.key -out $name.crt "$@"; }
	certify ca -subj /CN=ca
	certify server -subj /CN=server -addext subjectAltName=IP:127.0.0.1,DNS:db.test -CA ca.crt -CAkey ca.key
	certify client -subj /CN=by_cert -CA ca.crt -CAkey ca.key
	certify stranger -subj /CN=by_cert
	openssl pkey -in client.key -aes256 -passout pass:phrase -traditional -out locked.key
	openssl pkey -in client.key -aes256 -passout pass:phrase -out pkcs8.key
	mkdir -p home/.postgresql
	cp ca.crt home/.postgresql/root.crt
	cp client.crt home/.postgresql/postgresql.crt
	cp client.key home/.postgresql/postgresql.key
	echo "*:*:nova:nova:$SECRET" | tee pgpass >home/.pgpass
	printf '[main]\nuser=by_md5\npassword=%s\n' "$SECRET" >services`

const loginRules = `local all all trust
	hostssl all by_cert 127.0.0.1/32 cert
	hostssl all by_both 127.0.0.1/32 scram-sha-256 clientcert=verify-ca
	host all by_md5 127.0.0.1/32 md5
	host all by_text 127.0.0.1/32 password
	host all nova 127.0.0.1/32 scram-sha-256
`

// login is a URL and variables. The variables PGHOST, PGPORT and PGDATABASE already name the database.
type login struct {
	url, variables string
	admitted       bool
}

var waysToLogIn = map[string]login{
	"password in the URL":    {"postgres://nova:$SECRET@$PGHOST:$PGPORT/nova?sslmode=disable", "", true},
	"password in a variable": {"postgres://", "PGUSER=nova PGPASSWORD=$SECRET", true},
	"password file":          {"user=nova", "PGPASSFILE=pgpass", true},
	"password file at home":  {"user=nova", "HOME=$PWD/home", true},
	"wrong password":         {"user=nova password=wrong", "", false},
	"MD5":                    {"user=by_md5 password=$SECRET", "", true},
	"clear text":             {"user=by_text password=$SECRET", "", true},
	"service":                {"service=main", "PGSERVICEFILE=services", true},
	"service in a variable":  {"postgres://", "PGSERVICE=main PGSERVICEFILE=services", true},
	"Unix socket":            {"user=nova host=$SOCKETS", "", true},

	"verify-full":            {"user=nova passfile=pgpass sslmode=verify-full sslrootcert=ca.crt host=db.test hostaddr=$PGHOST", "", true},
	"verify-full, misnamed":  {"user=nova passfile=pgpass sslmode=verify-full sslrootcert=ca.crt host=other.test hostaddr=$PGHOST", "", false},
	"verify-ca, misnamed":    {"user=nova passfile=pgpass sslmode=verify-ca sslrootcert=ca.crt host=other.test hostaddr=$PGHOST", "", true},
	"require, another CA":    {"user=nova passfile=pgpass sslmode=require sslrootcert=stranger.crt", "", false},
	"channel binding":        {"user=nova passfile=pgpass channel_binding=require", "", true},
	"binding without TLS":    {"user=nova passfile=pgpass sslmode=disable", "PGCHANNELBINDING=require", false},
	"binding, in clear text": {"user=by_text password=$SECRET channel_binding=require", "", false},

	"certificate":              {"postgres://by_cert@$PGHOST:$PGPORT/nova?sslmode=verify-full&sslrootcert=ca.crt&sslcert=client.crt&sslkey=client.key", "", true},
	"certificate in variables": {"user=by_cert", "PGSSLCERT=client.crt PGSSLKEY=client.key", true},
	"certificate at home":      {"user=by_cert sslmode=verify-full", "HOME=$PWD/home", true},
	"certificate, allow":       {"user=by_cert sslcert=client.crt sslkey=client.key sslmode=allow", "", true},
	"certificate, second host": {"user=by_cert sslcert=client.crt sslkey=client.key host=$PWD,$PGHOST", "", true},
	"certificate, TLS 1.2":     {"user=by_cert sslcert=client.crt sslkey=client.key ssl_max_protocol_version=TLSv1.2", "", true},
	"certificate and password": {"user=by_both sslcert=client.crt sslkey=client.key password=$SECRET", "", true},
	"encrypted key":            {"user=by_cert sslcert=client.crt sslkey=locked.key sslpassword=phrase", "", true},
	"no certificate":           {"user=by_cert", "", false},
	"a stranger's certificate": {"user=by_cert sslcert=stranger.crt sslkey=stranger.key", "", false},
}

func TestLoginsEndAsWithPsql(t *testing.T) {
	tier.Tools(t)
	s := startForLogins(t)
	for name, l := range waysToLogIn {
		t.Run(name, func(t *testing.T) {
			for _, variable := range strings.Fields(l.variables) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, os.ExpandEnv(value))
			}
			url := os.ExpandEnv(l.url)
			if out, err := s.Psql(url, "SELECT 1"); (err == nil) != l.admitted {
				t.Fatalf("psql: %v: %s", err, out)
			}
			db, err := Open(t.Context(), Config{URL: url, Log: quiet})
			if err == nil {
				db.Close()
			}
			if (err == nil) != l.admitted {
				t.Errorf("psql is admitted: %t, and Nova gets: %v", l.admitted, err)
			}
		})
	}
	_ = refused(t, Config{URL: "user=by_cert sslmode=require"}, "client certificate", "sslcert")
	_ = refused(t, Config{URL: "user=by_cert sslcert=client.crt sslkey=pkcs8.key sslpassword=" + pgtest.Password}, "openssl pkey")
}

// Go reads the system's authorities only once, so the logins are those of a process that trusts ca.crt from its start.
func TestVerifyCAWithoutARootChecksTheName(t *testing.T) {
	tier.Tools(t)
	if os.Getenv("NOVA_TEST_TRUSTS_CA") != "" {
		const url = "user=by_text password=" + pgtest.Password + " sslmode=verify-ca hostaddr=127.0.0.1 "
		open(t, Config{URL: url + "host=db.test"})
		open(t, Config{URL: url + "host=other.test sslrootcert=ca.crt"})
		_ = refused(t, Config{URL: url + "host=other.test"}, "not other.test")
		return
	}
	self, err := os.Executable()
	must(t, err)
	startForLogins(t)
	child := exec.CommandContext(t.Context(), self, "-test.v", "-test.run", "^"+t.Name()+"$")
	child.Env = append(os.Environ(), "NOVA_TEST_TIER=tools", "NOVA_TEST_TRUSTS_CA=1", "SSL_CERT_FILE=ca.crt")
	if out, err := child.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
		t.Errorf("%v: %s", err, out)
	}
}

// startForLogins starts a server with a user for each rule, and changes to the folder of the credentials.
func startForLogins(t *testing.T) *pgtest.Server {
	s := pgtest.Start(t)
	open(t, Config{URL: s.URL()}) // It creates the schema.
	s.SQL(strings.ReplaceAll(`CREATE USER by_cert IN ROLE nova; CREATE USER by_both ?; CREATE USER by_text ?;
		SET password_encryption = md5; CREATE USER by_md5 ?`, "?", "IN ROLE nova PASSWORD '"+pgtest.Password+"'"))
	t.Chdir(t.TempDir())
	host, port, _ := strings.Cut(s.Addr(), ":")
	for name, value := range map[string]string{
		"PGHOST": host, "PGPORT": port, "PGDATABASE": "nova", "PGCONNECT_TIMEOUT": "60", "HOME": t.TempDir(),
		"SECRET": pgtest.Password, "SOCKETS": s.SQL("SHOW unix_socket_directories"),
	} {
		t.Setenv(name, value)
	}
	if out, err := exec.Command("sh", "-ec", makeCredentials).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, name := range []string{"server.crt", "server.key", "ca.crt"} {
		text, err := os.ReadFile(name)
		must(t, err)
		s.WriteFile("data/"+name, string(text))
	}
	s.WriteFile("data/pg_hba.conf", loginRules)
	s.Set("ssl_ca_file", "ca.crt")
	s.Set("ssl", "on")
	return s
}
