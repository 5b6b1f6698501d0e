package cache

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/credentials"
)

// What is refused does not reach the store.
//
// Spec A4: At the object cache readers read, auditors delete as well, and nobody writes. Nobody reaches
// another bucket or, with `--cluster`, another cluster's objects
func TestRights(t *testing.T) {
	g := newRig(t, func(c *Config) {
		c.Prefix = "ours/"
		c.Readers = credentials.NewStaticCredentialsProvider("reader", "secret", "")
	})
	asked := 0
	g.answer(func(http.ResponseWriter, *http.Request) bool { asked++; return false })
	keys := func(all ...string) string {
		return "<Delete><Object><Key>" + strings.Join(all, "</Key></Object><Object><Key>") + "</Key></Object></Delete>"
	}
	for _, c := range []struct {
		who, method, target, body string
		status                    int
		says                      string
	}{
		{"client", "PUT", "/bucket/ours/new", "x", 403, "takes no writes"},
		{"client", "POST", "/bucket/ours/new?uploads", "", 403, "takes no writes"},
		{"client", "PUT", "/bucket", "", 403, "takes no writes"},
		{"client", "PUT", "/bucket?policy", "{}", 403, "takes no writes"},
		{"client", "DELETE", "/bucket", "", 403, "serves only objects"},
		{"client", "DELETE", "/bucket?lifecycle", "", 403, "serves only objects"},
		{"client", "GET", "/bucket?list-type=2", "", 403, "serves only objects"},
		{"client", "GET", "/", "", 403, "does not belong to the cluster"},
		{"client", "GET", "/other/ours/k", "", 403, "does not belong to the cluster"},
		{"client", "DELETE", "/other/ours/k", "", 403, "does not belong to the cluster"},
		{"client", "POST", "/other?delete", keys("ours/k"), 403, "does not belong to the cluster"},
		{"client", "DELETE", "/bucket/ours/k?uploadId=u", "", 403, "uploadId"},
		{"client", "GET", "/bucket/ours/k?acl", "", 403, "acl"},
		{"client", "GET", "/bucket/theirs/k", "", 403, "does not belong to the cluster"},
		{"client", "DELETE", "/bucket/theirs/k", "", 403, "does not belong to the cluster"},
		{"client", "DELETE", "/bucket/ours/../theirs/k", "", 403, "does not belong to the cluster"},
		{"client", "DELETE", "/bucket/ours%2F..%2Ftheirs/k", "", 403, "does not belong to the cluster"},
		{"client", "POST", "/bucket?delete", keys("ours/k", "theirs/k"), 403, "does not belong to the cluster"},
		{"client", "DELETE", "/bucket/ours/nova/cluster", "", 403, "whose the bucket is"},
		{"client", "POST", "/bucket?delete", keys("ours/k", "ours/nova/cluster"), 403, "whose the bucket is"},
		{"reader", "DELETE", "/bucket/ours/k", "", 403, "only reads"},
		{"reader", "POST", "/bucket?delete", keys("ours/k"), 403, "only reads"},
		{"reader", "PUT", "/bucket/ours/new", "x", 403, "takes no writes"},
		{"reader", "GET", "/other/ours/k", "", 403, "does not belong to the cluster"},
		{"reader", "GET", "/bucket/ours/k", "", 404, "NoSuchKey"},
		{"reader", "HEAD", "/bucket/ours/k", "", 404, ""},
		{"client", "GET", "/bucket/ours/k", "", 404, "NoSuchKey"},
		{"client", "DELETE", "/bucket/ours/k", "", 204, ""},
		{"client", "POST", "/bucket?delete", keys("ours/k", "ours/l"), 200, "ours/l"},
	} {
		asked = 0
		r, err := http.NewRequestWithContext(t.Context(), c.method, g.front.URL+c.target, strings.NewReader(c.body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
		pair := aws.Credentials{AccessKeyID: c.who, SecretAccessKey: "secret"}
		raw := func(o *v4.SignerOptions) { o.DisableURIPathEscaping = true }
		if err := v4.NewSigner().SignHTTP(t.Context(), pair, r, "UNSIGNED-PAYLOAD", "s3", "us-east-1", time.Now(), raw); err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultTransport.RoundTrip(r)
		if err != nil {
			t.Fatal(err)
		}
		said, _ := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != c.status || !strings.Contains(string(said), c.says) || (asked > 0) == (c.status == 403) {
			t.Errorf("%s: %s %s: %s, the store was asked %d times, want %d and %q:\n%s", c.who, c.method, c.target, resp.Status, asked, c.status, c.says, said)
		}
	}
}
