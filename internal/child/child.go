// Package child is a handle on a child process. On Linux the child dies with its parent.
package child

import (
	"os"
	"os/exec"
	"runtime"
)

// Process is a command that has been started.
type Process struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error // of the exit; valid once done is closed
}

// Start starts a command, and waits for its exit in the background.
func Start(cmd *exec.Cmd) (*Process, error) {
	cmd.SysProcAttr = dieWithParent()
	p, started := &Process{cmd: cmd, done: make(chan struct{})}, make(chan error)
	go func() {
		// The kernel ties the child's life to the thread that forked it, so the thread is kept
		// until the child has exited.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := cmd.Start()
		started <- err
		if err == nil {
			p.err = cmd.Wait()
		}
		close(p.done)
	}()
	if err := <-started; err != nil {
		return nil, err
	}
	return p, nil
}

// PID returns the process's id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Done is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits for the exit, and returns an error unless the status was 0.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Signal sends a signal. It fails if the process has exited.
func (p *Process) Signal(s os.Signal) error { return p.cmd.Process.Signal(s) }

// End sends a signal, and then is Wait.
func (p *Process) End(s os.Signal) error {
	_ = p.Signal(s) // Wait reports an earlier exit.
	return p.Wait()
}

// Kill kills the process, and waits for its exit.
func (p *Process) Kill() { _ = p.End(os.Kill) }
