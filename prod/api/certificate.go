package api

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"time"

	"nova/internal/reload"
	"nova/internal/wholefile"
)

// warnBefore is how long before its expiry a certificate is reported, but not before the last tenth
// of its life: short-lived ones are renewed later.
const warnBefore = 7 * 24 * time.Hour

// WatchedCertificate is Certificate, and also returns a function that is like Tokens.Watch. That also
// logs and reports a certificate that has expired, or soon will.
func WatchedCertificate(cert, key string, log *slog.Logger) (_ *tls.Config, watch func(context.Context, func(error)), _ error) {
	var inUse *x509.Certificate
	files, err := newChanging(log, func() (*tls.Certificate, error) {
		c, err := loadKeyPair(cert, key)
		if err == nil {
			c.Leaf, err = x509.ParseCertificate(c.Certificate[0])
		}
		if err != nil {
			return nil, err
		}
		if why := whyInvalid(c.Leaf); why != "" && inUse != nil && whyInvalid(inUse) == "" {
			return nil, fmt.Errorf("the certificate %s %s", cert, why)
		}
		inUse = c.Leaf
		return &c, nil
	}, cert, key)
	if err != nil {
		return nil, nil, fmt.Errorf("read the certificate %s and its key %s: %w", cert, key, err)
	}
	watch = func(ctx context.Context, report func(error)) {
		logged := ""
		files.watch(ctx, func(unusable error) {
			var problem error
			why := whyRenew(files.get().Leaf)
			if why != "" {
				problem = reload.Problem(fmt.Sprintf("the certificate %s %s: replace it, which needs no restart", cert, why))
			}
			if why != "" && why != logged {
				log.Error("a certificate must be renewed", "err", problem)
			}
			logged = why
			report(cmp.Or(unusable, problem))
		})
	}
	return &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return files.get(), nil }}, watch, nil
}

// whyInvalid says why a certificate is refused now, or returns "".
func whyInvalid(c *x509.Certificate) string {
	switch now := time.Now(); {
	case now.After(c.NotAfter):
		return "expired at " + c.NotAfter.Format(time.RFC3339)
	case now.Before(c.NotBefore):
		return "is not valid before " + c.NotBefore.Format(time.RFC3339)
	}
	return ""
}

// whyRenew is whyInvalid, and also names an expiry that is near.
func whyRenew(c *x509.Certificate) string {
	if left := time.Until(c.NotAfter); left >= 0 && left < min(warnBefore, c.NotAfter.Sub(c.NotBefore)/10) {
		return "expires at " + c.NotAfter.Format(time.RFC3339)
	}
	return whyInvalid(c)
}

// loadKeyPair is tls.LoadX509KeyPair, and also reads a pipe again.
func loadKeyPair(cert, key string) (tls.Certificate, error) {
	certText, err := reload.ReadFile(cert, wholefile.Credentials)
	if err != nil {
		return tls.Certificate{}, err
	}
	keyText, err := reload.ReadFile(key, wholefile.Credentials)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(certText, keyText)
}
