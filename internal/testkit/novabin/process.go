package novabin

import (
	"context"
	"os/exec"
	"regexp"
	"sync"
	"testing"
	"time"

	"nova/internal/child"
)

// Command prepares a command that sees no settings of the user, and has the key pair of an embedded S3
// server. It is killed when the test ends, or after eight minutes.
func (b Binary) Command(tb testing.TB, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(tb.Context(), 8*time.Minute)
	tb.Cleanup(cancel)
	c := exec.CommandContext(ctx, string(b), args...)
	c.Env = []string{"AWS_ACCESS_KEY_ID=nova", "AWS_SECRET_ACCESS_KEY=nova-on-loopback", "AWS_EC2_METADATA_DISABLED=true"}
	return c
}

// Process is a command that runs beside a test.
type Process struct {
	*child.Process
	Output Output // standard output and error
	tb     testing.TB
}

// Start starts a command. The end of the test kills it, and prints its last output if the test has failed.
func Start(tb testing.TB, cmd *exec.Cmd) *Process {
	tb.Helper()
	p := &Process{tb: tb}
	cmd.Stdout, cmd.Stderr = &p.Output, &p.Output
	started, err := child.Start(cmd)
	if err != nil {
		tb.Fatal(err)
	}
	p.Process = started
	tb.Cleanup(func() {
		if p.Kill(); tb.Failed() {
			tb.Logf("the output of %q ends:\n%s", cmd.Args[1:], p.Output.Tail())
		}
	})
	return p
}

// Await waits until the output matches a regular expression, and returns its last group.
func (p *Process) Await(pattern string) string {
	p.tb.Helper()
	ctx, cancel := context.WithTimeout(p.tb.Context(), 4*time.Minute)
	defer cancel()
	go func() { <-p.Done(); cancel() }()
	found, ok := p.Output.Await(ctx, pattern)
	if !ok {
		p.tb.Fatalf("the process does not print %s", pattern)
	}
	return found
}

// Dev waits until a nova dev serves. It returns its URL, and the flags with which others join its cluster.
func (p *Process) Dev() (server string, cluster []string) {
	p.tb.Helper()
	server = "http://" + p.Await(`--server (?:http://)?(\S+)\s`) // The first release prints no scheme.
	return server, []string{"--etcd", p.Await(`--etcd (\S+)\s`), "--s3", p.Await(`--s3 (\S+)\s`), "--local-dials"}
}

// Output is a buffer that may be read while it is written.
type Output struct {
	mu    sync.Mutex
	text  []byte
	grown chan struct{} // is closed by the next write; nil: nobody waits
}

func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text = append(o.text, p...)
	if o.grown != nil {
		close(o.grown)
		o.grown = nil
	}
	return len(p), nil
}

func (o *Output) String() string {
	text, _ := o.read()
	return text
}

// Tail returns the last few kilobytes.
func (o *Output) Tail() string {
	text := o.String()
	return text[max(0, len(text)-8<<10):]
}

func (o *Output) read() (text string, grown <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.grown == nil {
		o.grown = make(chan struct{})
	}
	return string(o.text), o.grown
}

// Await returns the last group of a regular expression as soon as that matches, or false when ctx ends.
func (o *Output) Await(ctx context.Context, pattern string) (found string, ok bool) {
	for wanted := regexp.MustCompile(pattern); ; {
		ended := ctx.Err() != nil // first, so that all that was written before counts
		text, grown := o.read()
		if m := wanted.FindStringSubmatch(text); m != nil {
			return m[len(m)-1], true
		} else if ended {
			return "", false
		}
		select {
		case <-grown:
		case <-ctx.Done():
		}
	}
}
