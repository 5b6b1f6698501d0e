package clientcmd

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
)

func TestRemediesForARefusedCertificate(t *testing.T) {
	for want, cause := range map[string]error{
		"must be renewed": x509.CertificateInvalidError{Reason: x509.Expired},
		"Give --server":   x509.HostnameError{Certificate: new(x509.Certificate)},
		"give --ca-file":  x509.UnknownAuthorityError{},
	} {
		if err := withRemedy(nil, &tls.CertificateVerificationError{Err: cause}); !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %q", err, want)
		}
	}
}
