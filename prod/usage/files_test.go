package usage

import (
	"io"
	"testing"

	"nova/internal/reload"
)

func TestAnExpiringCertificateIsNoUnusableFile(t *testing.T) {
	var f Files
	f.Set("tokens", io.ErrUnexpectedEOF)
	f.Set("tls-cert", reload.Problem("it expires"))
	f.Set("etcd-cert", io.ErrUnexpectedEOF)
	f.Set("s3", nil)
	if unusable, others := f.count(); unusable != 1 || others != 2 {
		t.Errorf("%v unusable files, and %v other problems", unusable, others)
	}
}
