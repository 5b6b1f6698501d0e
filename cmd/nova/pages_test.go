package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"nova/internal/testkit/ports"
	"nova/internal/testkit/tier"
)

// shell is a command line of a page, in whose path nova is the test's own binary.
func shell(ctx context.Context, t *testing.T, line string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "bin"), 0o700), os.Symlink(self, filepath.Join(dir, "bin", "nova"))); err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(ctx, "sh", "-c", line)
	c.Dir = dir
	c.Env = append(os.Environ(), actAs+"=1", "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"), "TMPDIR="+dir)
	return c
}

// blocks returns what stands in a page's blocks of a language, one after the other.
func blocks(t *testing.T, page, language string) (text string) {
	t.Helper()
	b, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range regexp.MustCompile("(?s)\n```"+language+"\n(.*?)```").FindAllStringSubmatch(string(b), -1) {
		text += block[1]
	}
	if text == "" {
		t.Fatalf("%s has no block of %s", page, language)
	}
	return text
}

// The examples of README.md print what the page says, beside its first server.
func TestExamplesOfTheReadme(t *testing.T) {
	tier.Long(t)
	_, at := daemonOf(t, []string{"serve", "--data", t.TempDir(), "--listen", "127.0.0.1:0"}, `url=http://(\S+)`)
	for _, example := range strings.Split("\n"+blocks(t, "../../README.md", "console"), "\n$ ")[1:] {
		line, want, _ := strings.Cut(example, "\n")
		c := shell(t.Context(), t, strings.ReplaceAll(line, "127.0.0.1:7070", at[0]))
		c.Env = append(c.Env, "NOVA_SERVER="+at[0])
		out, err := c.CombinedOutput()
		if err != nil || strings.TrimSpace(string(out)) != strings.TrimSpace(want) {
			t.Errorf("$ %s\n%s\n%v; the page says\n%s", line, out, err, want)
		}
	}
}

// The commands of docs/operations/fleet.md make a fleet, and those of docs/monitor.md answer an operator's
// questions, as they are printed.
func TestFleetOfTheOperatorsPage(t *testing.T) {
	tier.Processes(t)
	out := runFleet(t, scriptOf(t, "../../docs/operations/fleet.md")+scriptOf(t, "../../docs/monitor.md"))
	for _, want := range []string{
		"(?m)^HEALTHY ", "star-1 +alive", "star-2 +alive", "star-3 +alive", "auditor-1-", "auditor-2-", "auditor-3-",
		"(?m)^hello$", "record nova-default/logs@0: alive", "all background jobs paused by", "no longer paused",
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("nothing printed is like %q", want)
		}
	}
	if t.Failed() || testing.Verbose() {
		t.Log(out)
	}
}

// scriptOf returns the commands of a page. Only the ports are others: each ten of the page become
// ten free ones.
func scriptOf(t *testing.T, page string) string {
	tens := map[string]string{}
	return regexp.MustCompile(`127\.0\.0\.1:\d{3}`).ReplaceAllStringFunc("set -e\n"+blocks(t, page, "sh"), func(printed string) string {
		if tens[printed] == "" {
			tens[printed] = fmt.Sprintf("127.0.0.1:%d", freeTen(t))
		}
		return tens[printed]
	})
}

// runFleet runs a script that leaves processes behind, ends them, and returns what was printed.
func runFleet(t *testing.T, script string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // the first time, Go builds the servers
	defer cancel()
	c := shell(ctx, t, script)
	printed, err := os.Create(filepath.Join(c.Dir, "printed")) // a pipe would be waited for until the fleet has ended
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = printed.Close() }()
	c.Stdout, c.Stderr, c.Dir = printed, printed, "../.."
	c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	kill := func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGKILL) }
	c.Cancel = kill
	failed := c.Run()
	for end := time.Now().Add(5 * time.Second); c.Process != nil && kill() == nil && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	out, err := os.ReadFile(printed.Name())
	if err != nil || failed != nil {
		t.Fatalf("%v\n%s\nof\n%s", errors.Join(failed, err), out, script)
	}
	return string(out)
}

// freeAddress is for a process that listens later, or again.
func freeAddress(t *testing.T) string { return fmt.Sprint("127.0.0.1:", ports.Reserve(t, 1)) }

// freeTen reserves ten free ports until the test ends, and returns them without the last digit.
func freeTen(t *testing.T) int { return ports.Reserve(t, 10) / 10 }
