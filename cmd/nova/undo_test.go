package main

import (
	"bytes"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"nova/internal/transfer"
	"nova/prod/s2"
)

func TestPrintedRecoveriesSurviveAShell(t *testing.T) {
	for name, want := range map[string]string{
		"users/42":  "nova stream recover users/42 --at T",
		"it's $x":   `nova stream recover 'it'\''s $x' --at T`,
		"a\n'\x1b!": `nova stream recover $'a\x0a\x27\x1b\x21' --at T`,
		"--help":    "nova stream recover --at T -- --help",
	} {
		if got := recoverLine(transfer.Name{Basin: "b", Stream: name}, url.Values{"at": {"T"}}); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
	stream, basin := recoveredName(strings.Repeat("é", 256), longestStream, time.Now()), recoveredName(strings.Repeat("b", 48), longestBasin, time.Now())
	if badStream, badBasin := s2.CheckStreamName(stream), s2.CheckBasinName(basin); badStream != nil || badBasin != nil {
		t.Error(badStream, badBasin)
	}
}

func TestARecoveryNeedsItsBucket(t *testing.T) {
	t.Setenv("AWS_ENDPOINT_URL", "")
	t.Setenv("AWS_ENDPOINT_URL_S3", "")
	r := &recoverCommand{remote: &remote{}}
	if err := r.locate(parsed(t, "stream", "recover")); err == nil || !strings.Contains(err.Error(), "add --data") {
		t.Errorf("without a bucket: %v", err)
	}
	noError(t, r.locate(parsed(t, "stream", "recover", "--bucket", "my-streams")))
}

func TestARecoveryTakesItsBucketFromTheEnvironment(t *testing.T) {
	t.Setenv("NOVA_BUCKET", "my-streams")
	for flags, want := range map[string]string{"": "my-streams", "--standard-bucket other": "other"} {
		if got := flagText(parsed(t, strings.Fields("stream recover "+flags)...).Flag("standard-bucket")); got != want {
			t.Errorf("with %q it reads %v, want %s", flags, got, want)
		}
	}
}

func TestADefaultBucketIsNamed(t *testing.T) {
	var c clusterFlags
	f := pflag.NewFlagSet("test", pflag.ContinueOnError)
	c.register(f)
	if err := f.Parse([]string{"--standard-bucket", "mine"}); err != nil {
		t.Fatal(err)
	}
	var said bytes.Buffer
	c.noteDefaultBuckets(t.Context(), slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if text := said.String(); !strings.Contains(text, "nova-express") || strings.Contains(text, "standard") {
		t.Errorf("it says %q", text)
	}
}

func TestBothNamesGiveTheWindow(t *testing.T) {
	for _, flag := range []string{windowFlag, oldWindowFlag} {
		if d, err := parseDials(t, "--"+flag, "1h"); err != nil || d.ReadGrace != 3_600_000 {
			t.Errorf("--%s gives %d ms: %v", flag, d.ReadGrace, err)
		}
	}
}
