package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"nova/cmd/internal/cmdio"
	"nova/cmd/internal/target"
	"nova/internal/testkit/cmdtest"
	"nova/internal/testkit/novabin"
	"nova/internal/testkit/tier"
	"nova/prod/datadir"
)

// choosesDev reports whether a command line would act on a nova dev. It connects to nothing.
func choosesDev(t *testing.T, line string) bool {
	c, flags, err := newRoot().Find(strings.Fields(line))
	noError(t, err)
	noError(t, c.ParseFlags(flags))
	call, err := cmdio.Resolve(c)
	return err == nil && call.Target.IsDev()
}

func TestOnlyACommandThatNamesNoClusterFindsDevByItself(t *testing.T) {
	t.Chdir(t.TempDir())
	noError(t, os.MkdirAll(target.DevDir, 0o700))
	withdraw, err := datadir.PublishDevSettings(target.DevDir, map[string]string{target.DevAccessKey: "key"})
	noError(t, err)
	defer withdraw()
	for want, lines := range map[bool][]string{
		true: {"status --json", "verify", "stream recover s"},
		false: {
			"status --etcd e:1", "status --etcd-user u", "status --postgres p", "status --s3-region r", "status --standard-bucket some",
			"status --data other", "status --data=", "stream recover s --server s:1", "serve", "star", "init", "restore",
		},
	} {
		for _, line := range lines {
			if choosesDev(t, line) != want {
				t.Errorf("nova %s acts on nova dev: want %t", line, want)
			}
		}
	}
	t.Setenv("NOVA_ETCD", "e:1")
	if choosesDev(t, "status") || !choosesDev(t, "status --data .nova/dev") {
		t.Error("a variable must win over a nova dev, unless --data names that")
	}
}

func TestOperatorsCommandsReachDevWhileItRuns(t *testing.T) {
	tier.Processes(t)
	c := command(t, "dev", "--listen", "127.0.0.1:0")
	c.Dir = t.TempDir()
	dev := novabin.Start(t, c)
	server, _ := dev.Dev()
	t.Chdir(c.Dir)
	cmdtest.SetAWS(t, "AWS_ACCESS_KEY_ID=", "AWS_SECRET_ACCESS_KEY=", "AWS_PROFILE=missing", "AWS_REGION=eu-west-1")
	says := func(want int, text, line string) {
		t.Helper()
		if code, out, errs := nova(t, "x\n", strings.Fields(line)...); code != want || !strings.Contains(out+errs, text) {
			t.Fatalf("nova %s exits with %d, want %d and %q:\n%s%s", line, code, want, text, out, errs)
		}
	}
	says(0, "created", "stream create logs --server "+server)
	says(0, "appended", "stream append logs --server "+server)
	const data = " --data .nova/dev"
	awaitCondition(t, "the status is healthy", func() bool {
		code, out, _ := nova(t, "", strings.Fields("status"+data)...)
		return code == 0 && strings.Contains(out, "production idles more cheaply")
	})
	says(0, "nova-default/logs", "why logs"+data)
	says(0, "", "deletions"+data)
	says(0, "", "verify"+data)
	if !choosesDev(t, "why logs") {
		t.Fatal("a command without flags would ask the default etcd")
	}
	says(0, "using the nova dev that runs in .nova/dev", "why logs")

	t.Setenv("NOVA_SERVER", server)
	_, _, hints := nova(t, "", "stream", "delete", "logs")
	lines := strings.Split(strings.TrimSpace(hints), "\n")
	if len(lines) != 5 || !strings.Contains(lines[0], "to nova-default/logs-recovered-") || !strings.Contains(lines[2], "--server "+server) ||
		!strings.HasPrefix(lines[4], "  nova why") {
		t.Fatalf("a deletion must print the name of the copy, an undo with the server, and last the proof:\n%s", hints)
	}
	t.Chdir(t.TempDir())
	says(0, "1 record", strings.TrimPrefix(lines[2], "  nova "))
	t.Chdir(c.Dir)

	dev.Kill()
	if choosesDev(t, "status"+data) || choosesDev(t, "status") {
		t.Fatal("a command would use the addresses of a killed nova dev")
	}
	says(2, "of a running nova dev", "status"+data)
	says(0, "", "verify --look-again 10ms"+data)
	noError(t, os.WriteFile("position", []byte("other"), 0o600))
	says(1, "is not the position of a scrub", "verify --resume position"+data)
	says(0, "is in format", "upgrade"+data)
}

func TestTheDemoKeepsItsJournalInARelativeDirectory(t *testing.T) {
	tier.Processes(t)
	t.Parallel()
	c := command(t, "demo", "--data", ".nova/demo", "--input", cmdtest.FileWith(t, []byte("a\n")))
	c.Dir = t.TempDir()
	noError(t, os.MkdirAll(filepath.Join(c.Dir, ".nova/demo/s3/.nova/demo/journal"), 0o700)) // Release 0.11 has left this.
	p := novabin.Start(t, c)
	p.Await("Reading every record back")
	_ = p.End(os.Interrupt) // It reports the interruption.
	succeed(t, "", "sim", "replay", filepath.Join(c.Dir, ".nova/demo/journal"))
}
