package api_test

import (
	"crypto/x509"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"nova/internal/testkit/certtest"
	"nova/internal/testkit/memory"
	"nova/internal/testkit/steptest"
	"nova/prod/access"
	"nova/prod/api"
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

// tokenLine is a line of a tokens file, as it was made.
type tokenLine struct {
	secret, text string
	right        api.Right
}

// tokensVersion is a version of a tokens file.
type tokensVersion struct {
	text  string
	lines []tokenLine // that are not deleted, with or without a mistake
	wrong int         // of those lines
}

// An operator adds and deletes lines of the file of tokens, and makes mistakes. The last version without one holds, and a
// mistake is reported. But it delays the revocation of another token only by ten seconds.
func TestSeedsOfTheTokensFile(t *testing.T) {
	const revokes = "an invalid file revokes a token"
	f, coverage := newFile(t, "tokens"), steptest.Cover(t, revokes)
	rapid.Check(t, steptest.Property(func(c *steptest.Case) {
		s := &seed{Case: c}
		f.write()
		tokens, err := api.ReadTokens(f.path, slog.New(slog.DiscardHandler))
		s.must(err)
		var reported error
		watched := s.either("watched")
		if watched {
			go tokens.Watch(c.Context(), func(err error) { c.Locked(func() { reported = err }) })
			synctest.Wait()
		}
		secrets, holds := []string{"", access.NewToken("t")}, map[string]api.Right{}
		checkTokens := func() {
			for _, secret := range secrets {
				s.checkToken(tokens, secret, holds[secret])
			}
		}
		var version tokensVersion
		for range 8 {
			version = s.editTokens(version.lines)
			f.write(version.text)
			missing := s.rarely("missing")
			if missing {
				s.must(os.Remove(f.path))
			}
			afterEdit(f)
			broken, named := missing || version.wrong > 0, map[string]api.Right{}
			for _, line := range version.lines {
				named[line.secret] = line.right
				if !slices.Contains(secrets, line.secret) {
					secrets = append(secrets, line.secret)
				}
			}
			if !broken {
				holds = named
			}
			c.Locked(func() { err = reported })
			if watched && broken != (err != nil) {
				c.Fatalf("the report is %v for\n%s", err, version.text)
			}
			checkTokens()
			if s.rarely("the next edit follows at once") {
				continue
			}
			time.Sleep(10 * time.Second)
			synctest.Wait()
			hasValidToken, before := !missing && version.wrong < len(version.lines), len(holds)
			maps.DeleteFunc(holds, func(secret string, _ api.Right) bool { return hasValidToken && named[secret].May == nil })
			coverage.Event(c, revokes, len(holds) < before)
			checkTokens()
		}
	}))
}

// editTokens draws the next version of a file with some lines.
func (s *seed) editTokens(lines []tokenLine) (next tokensVersion) {
	for range s.Below("new lines", 3) {
		right := s.drawRight()
		secret, text, err := api.NewToken(right)
		s.must(err)
		lines = append(lines, tokenLine{secret, string(text), right})
	}
	hasMistakes := s.either("mistakes")
	for _, line := range lines {
		if s.rarely("deleted") {
			next.text += steptest.Pick(s.Case, "leaves", "", "#"+line.text)
			continue
		}
		edit := steptest.Pick(s.Case, "edit", [][2]string{{"{", "{"}, {"{", "# a comment\n\n{"}, {"}", "}, # a comment"}, {`"n"`, "\"\xe4\""}}...)
		if hasMistakes && s.either("a mistake") {
			next.wrong++
			edit = steptest.Pick(s.Case, "mistake", [][2]string{
				{"}", ""}, {"}", "} {}"}, {`"basin":"`, `"basin":"?`}, {`"sha256":"`, `"sha256":"x`}, {`"sha256":"`, `"sha256":"00`},
				{"}", `,"may":[]}`}, {`["`, `["un`}, {`"prefix":"`, "\"prefix\":\"\xe4"}, {`"prefix"`, `"prefx"`}, {`"n"`, `"n`},
			}...)
		}
		next.text, next.lines = next.text+strings.Replace(line.text, edit[0], edit[1], 1), append(next.lines, line)
	}
	return next
}

func (s *seed) drawRight() api.Right {
	return api.Right{
		Name: "n", Basin: steptest.Pick(s.Case, "basin", basin, "*", "other-basin"), Prefix: steptest.Pick(s.Case, "prefix", "", "a", "b"),
		May: []api.Operation{steptest.Pick(s.Case, "may", api.MayRead, api.MayAppend, api.MayManage)},
	}
}

func (s *seed) checkToken(tokens *api.Tokens, secret string, has api.Right) {
	r, asks := &http.Request{Header: http.Header{"Authorization": {"Bearer " + secret}}}, s.drawRight()
	_, unknown := (&api.Config{Tokens: tokens, Service: memory.New(basin)}).Authenticate(r)
	err := tokens.Check(r, asks.May[0], api.Address{Basin: asks.Basin, Stream: asks.Prefix})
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
		config, watch, err := api.WatchedCertificate(cert.path, key.path, slog.New(slog.DiscardHandler))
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
