package soak

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/tier"
	"nova/prod/api"
	"nova/prod/client"
	"nova/prod/s2"
	"nova/scenarios/internal/fleet"
)

// unattended is a secured nova serve under load, whose files and stores change while it runs.
type unattended struct {
	*served
	files   string
	url     string
	secret  *fleet.Secret
	trusted *x509.CertPool
	next    *x509.Certificate // in the file next.pem
	steady  string            // the line of the load's token
	load    *fleet.Load
	single  *client.Stream
}

const unattendedQuotaMiB = 16

func TestServeNeedsNoRestart(t *testing.T) {
	tier.Soak(t)
	s := newServed(t)
	u := &unattended{served: s, files: t.TempDir(), trusted: x509.NewCertPool()}
	u.start()
	stop := u.load.Offer(50)
	for _, step := range []func(){u.rotateSecret, u.revokeSecret, u.rotateCertificate, u.rotateTokens, u.failProvider, u.fillWithHistory} {
		step()
		u.awaitAppends()
	}
	stop()
	t.Log(u.load.Stats())
	u.must(u.load.ReadBack(4))
	u.awaitStatus("HEALTHY")
	u.operate("", "verify", "--s3", u.StoreURL())
	for _, wrong := range []string{"etcdctl", "nova init", "volume mounted", "secret-", "compacted the revision"} {
		if strings.Contains(u.log(), wrong) {
			t.Errorf("the log has %q:\n%s", wrong, u.log())
		}
	}
	u.server.Stop()
}

func (u *unattended) start() {
	pem := u.path("tls.pem")
	u.next = certtest.Write(u.t, u.path("next.pem"), certtest.Life/2)
	u.trusted.AddCert(u.next)
	u.trusted.AddCert(certtest.Write(u.t, pem, certtest.Life/2))
	token, line := u.newToken()
	u.steady = line
	u.write("tokens", line)
	u.server = u.with("--tls-cert", pem, "--tls-key", pem, "--tokens", u.path("tokens"), fmt.Sprint("--etcd-quota-mib=", unattendedQuotaMiB))
	u.server.Env = []string{"AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + u.path("aws")}
	u.url, u.secret = strings.Replace(u.server.URL, "http:", "https:", 1), u.server.DemandSecret("secret-1")
	u.writeSecret("secret-1")
	u.must(u.server.Start(u.nova))
	u.load = u.NewLoad(u.clientOf(token), 4)
	u.single = u.clientOf(token).Stream(client.DefaultBasin, "single")
	u.must(u.single.Create(u.t.Context(), s2.StreamConfig{}))
}

func (u *unattended) rotateSecret() {
	u.writeSecret("secret-2")
	u.secret.Change("secret-2")
}

// revokeSecret changes the secret at the store before the file has it.
func (u *unattended) revokeSecret() {
	u.secret.Change("secret-3")
	u.awaitReadiness(http.StatusServiceUnavailable)
	u.awaitReport("the store refuses the credentials")
	u.writeSecret("secret-3")
	u.awaitReadiness(http.StatusOK)
}

func (u *unattended) rotateCertificate() {
	certtest.Write(u.t, u.path("tls.pem"), -time.Hour)
	u.awaitReport("tls.pem expired at")
	u.awaitReadiness(http.StatusOK) // with the previous certificate
	u.must(os.Rename(u.path("next.pem"), u.path("tls.pem")))
	u.server.Signal(syscall.SIGHUP)
	await(u.t, "the new certificate is in use", func() bool { _, inUse := u.probe(); return inUse.Equal(u.next) })
}

func (u *unattended) rotateTokens() {
	use := func(token string) error {
		_, err := u.clientOf(token).Stream(client.DefaultBasin, "load/0").Tail(u.t.Context())
		return err
	}
	previous := "none"
	for range 2 {
		token, line := u.newToken()
		u.write("tokens", u.steady+line)
		await(u.t, "one token replaces another", func() bool { return use(token) == nil && s2.HasCode(use(previous), s2.CodeAuthn) })
		previous = token
	}
}

// failProvider moves to temporary credentials, whose provider then fails while they are valid.
func (u *unattended) failProvider() {
	expiry := time.Now().Add(time.Hour).UTC().Format(time.RFC3339)
	issued := fmt.Sprintf(`{"Version":1,"AccessKeyId":%q,"SecretAccessKey":"secret-4","Expiration":%q}`, u.secret.AccessKey, expiry)
	u.write("issued", issued)
	u.write("aws", "[default]\ncredential_process = cat "+u.path("issued")+"\n")
	u.secret.Change("secret-4")
	u.awaitAppends()
	u.write("issued", strings.TrimSuffix(issued, "}"))
	u.server.Signal(syscall.SIGHUP)
	u.awaitReport("cannot be renewed, and the previous ones are valid until " + expiry)
	u.awaitAppends()
	u.write("issued", issued)
}

// fillWithHistory writes three times the quota to one key.
func (u *unattended) fillWithHistory() {
	rows := u.fillers()
	for range 3 * unattendedQuotaMiB << 20 / fillerBytes {
		await(u.t, "the metastore takes a write", func() bool { return rows.put(0) == nil })
	}
	rows.remove()
}

func (u *unattended) path(name string) string { return filepath.Join(u.files, name) }

func (u *unattended) write(name, text string) {
	u.must(os.WriteFile(u.path("new"), []byte(text), 0o600))
	u.must(os.Rename(u.path("new"), u.path(name)))
}

func (u *unattended) writeSecret(secret string) {
	u.write("aws", fmt.Sprintf("[default]\naws_access_key_id = %s\naws_secret_access_key = %s\n", u.secret.AccessKey, secret))
}

func (u *unattended) newToken() (token, line string) {
	token, text, err := api.NewToken(api.Right{Basin: "*", May: []api.Operation{api.MayRead, api.MayAppend, api.MayManage}})
	u.must(err)
	return token, string(text)
}

func (u *unattended) clientOf(token string) *client.Client {
	c, err := client.New(u.url, client.Token(token), client.Authorities(u.trusted), client.Patience(time.Minute))
	u.must(err)
	return c
}

// probe asks for readiness over a new connection.
func (u *unattended) probe() (status int, inUse *x509.Certificate) {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: u.trusted}, DisableKeepAlives: true}
	answer, err := (&http.Client{Transport: transport, Timeout: time.Minute}).Get(u.url + "/readyz")
	u.must(err)
	u.must(answer.Body.Close())
	return answer.StatusCode, answer.TLS.PeerCertificates[0]
}

func (u *unattended) awaitReadiness(want int) {
	u.t.Helper()
	await(u.t, fmt.Sprint("/readyz answers ", want), func() bool { status, _ := u.probe(); return status == want })
}

// awaitAppends also sends one that cannot have been on its way before.
func (u *unattended) awaitAppends() {
	u.t.Helper()
	acked := u.load.Stats().Acked
	await(u.t, "appends are acknowledged", func() bool {
		_, err := u.single.Append(u.t.Context(), client.Batch{Records: []client.Record{client.Text("x")}})
		return err == nil && u.load.Stats().Acked > acked+20
	})
}

func (u *unattended) log() string {
	log, err := os.ReadFile(u.server.LogFile())
	u.must(err)
	return string(log)
}

func (u *unattended) awaitReport(says string) {
	u.t.Helper()
	await(u.t, "the log says: "+says, func() bool { return strings.Contains(u.log(), says) })
	u.awaitStatus(says)
}
