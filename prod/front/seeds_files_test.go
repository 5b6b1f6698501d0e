package front_test

import (
	"crypto/x509"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/steptest"
	"nova/prod/front"
	"nova/prod/internal/access"
)

// afterEdit gives files the simulated time, and waits until a server must have seen them.
func afterEdit(files ...file) {
	time.Sleep(time.Millisecond)
	for _, f := range files {
		_ = os.Chtimes(f.path, time.Now(), time.Now()) // It may be missing.
	}
	time.Sleep(time.Second)
	synctest.Wait()
}

// An operator edits the file of tokens, and makes mistakes. The last version without one holds, and a mistake is reported.
func TestSeedsOfTheTokensFile(t *testing.T) {
	f := newFile(t, "tokens")
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c}
		f.write()
		tokens, err := front.ReadTokens(f.path, slog.New(slog.DiscardHandler))
		s.must(err)
		var reported error
		watched := s.either("watched")
		if watched {
			go tokens.Watch(c.Context(), func(err error) { c.Locked(func() { reported = err }) })
			synctest.Wait()
		}
		secrets, holds := []string{"", access.NewToken("t")}, map[string]front.Right{}
		for range 6 {
			next, lines, broken := map[string]front.Right{}, "", false
			for range c.Below("lines", 3) {
				right := s.drawRight()
				secret, line, wrong := s.drawLine(right)
				secrets, next[secret], lines, broken = append(secrets, secret), right, lines+line, broken || wrong
			}
			f.write(lines)
			if s.rarely("missing") {
				s.must(os.Remove(f.path))
				broken = true
			}
			afterEdit(f)
			if !broken {
				holds = next
			}
			c.Locked(func() { err = reported })
			if watched && broken != (err != nil) {
				c.Fatalf("the report is %v for\n%s", err, lines)
			}
			for _, secret := range secrets {
				s.checkToken(tokens, secret, holds[secret])
			}
		}
	}))
}

func (s *seed) drawRight() front.Right {
	return front.Right{
		Name: "n", Basin: steptest.Pick(s.Case, "basin", basin, "*", "other-basin"), Prefix: steptest.Pick(s.Case, "prefix", "", "a", "b"),
		May: []front.Operation{steptest.Pick(s.Case, "may", front.MayRead, front.MayAppend, front.MayManage)},
	}
}

func (s *seed) drawLine(right front.Right) (secret, line string, wrong bool) {
	secret, text, err := front.NewToken(right)
	s.must(err)
	edit := steptest.Pick(s.Case, "edit", [][2]string{{"{", "{"}, {"{", "# a comment\n\n{"}, {"}", "}, # a comment"}, {`"n"`, "\"\xe4\""}}...)
	wrong = s.Below("a mistake", 3) == 2
	if wrong {
		edit = steptest.Pick(s.Case, "mistake", [][2]string{
			{"}", ""}, {"}", "} {}"}, {`"basin":"`, `"basin":"?`}, {`"sha256":"`, `"sha256":"x`}, {`"sha256":"`, `"sha256":"00`},
			{"}", `,"may":[]}`}, {`["`, `["un`}, {`"prefix":"`, "\"prefix\":\"\xe4"}, {`"prefix"`, `"prefx"`},
		}...)
	}
	return secret, strings.Replace(string(text), edit[0], edit[1], 1), wrong
}

func (s *seed) checkToken(tokens *front.Tokens, secret string, has front.Right) {
	r, asks := &http.Request{Header: http.Header{"Authorization": {"Bearer " + secret}}}, s.drawRight()
	_, unknown := (&front.Config{Tokens: tokens}).Authenticate(r)
	err := tokens.Check(r, asks.May[0], front.Address{Basin: asks.Basin, Stream: asks.Prefix})
	allowed := slices.Equal(has.May, asks.May) && (has.Basin == "*" || has.Basin == asks.Basin) && strings.HasPrefix(asks.Prefix, has.Prefix)
	if allowed != (err == nil) || (unknown == nil) != (has.May != nil) {
		s.Fatalf("a token with %+v asks for %+v, and gets %v and %v", has, asks, unknown, err)
	}
}

// A certificate is renewed, also too early, too late and by halves. One that is not valid replaces none that is,
// and the operator hears of every problem.
func TestSeedsOfCertificates(t *testing.T) {
	cert, key := newFile(t, "cert"), newFile(t, "key")
	isValid := func(c *x509.Certificate) bool { return time.Now().After(c.NotBefore) && time.Now().Before(c.NotAfter) }
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c}
		renew := func() (_ *x509.Certificate, usable bool) {
			next := certtest.Write(t, cert.path, steptest.Pick(c, "left", certtest.Life/2, time.Hour, -time.Hour, certtest.Life+time.Hour))
			text, err := os.ReadFile(cert.path)
			s.must(err)
			key.write(string(text))
			switch c.Below("mistake", 8) {
			case 4:
				key.write("half")
			case 5:
				s.must(os.Remove(cert.path))
			case 6:
				s.must(os.Remove(key.path))
			default:
				usable = true
			}
			afterEdit(cert, key)
			return next, usable
		}
		inUse, usable := renew()
		config, watch, err := front.WatchedCertificate(cert.path, key.path, slog.New(slog.DiscardHandler))
		if usable != (err == nil) {
			c.Fatalf("the files are usable: %v, and the start returns %v", usable, err)
		} else if !usable {
			return
		}
		var reported error
		go watch(c.Context(), func(err error) { c.Locked(func() { reported = err }) })
		synctest.Wait()
		for range 3 {
			next, usable := renew()
			if usable && (isValid(next) || !isValid(inUse)) {
				inUse = next
			}
			got, err := config.GetCertificate(nil)
			s.must(err)
			c.Locked(func() { err = reported })
			if fine := inUse == next && isValid(next) && time.Until(next.NotAfter) > time.Hour; !got.Leaf.Equal(inUse) || fine != (err == nil) {
				c.Fatalf("the certificate in use expires at %v, the model's at %v, and the report is %v", got.Leaf.NotAfter, inUse.NotAfter, err)
			}
		}
	}))
}
