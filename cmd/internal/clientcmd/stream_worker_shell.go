package clientcmd

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

// shell runs the commands of --exec.
type shell struct {
	path    string
	options []string
}

// chooseShell returns a shell in which a script fails if one of its programs does. That takes pipefail, which the dash
// of Debian 12 lacks. Without any shell that has it, a script that may have a pipeline is refused.
func chooseShell(sh, bash, script string) (shell, error) {
	for _, strict := range []shell{
		{sh, []string{"-e", "-o", "pipefail"}},
		// As in dash, no file is read at the start, echo knows escapes, and -e applies within $( ) too.
		{bash, []string{"--norc", "-O", "xpg_echo", "-O", "inherit_errexit", "-e", "-o", "pipefail"}},
	} {
		if strict.command(":").Run() == nil {
			return strict, nil
		}
	}
	plain := shell{sh, []string{"-e"}}
	if err := plain.command(":").Run(); err != nil {
		return shell{}, fmt.Errorf("--exec needs a shell, which Nova's image lacks: copy nova into the image of your program: %w", err)
	}
	if strings.Contains(strings.ReplaceAll(script, "||", ""), "|") {
		return shell{}, errors.New("--exec has a |, and " + sh + " has no pipefail, so a failure within a pipeline would skip records: " +
			"install bash, or write the command without a |")
	}
	return plain, nil
}

// command leads a process group of its own, which the signals of a terminal do not reach.
func (s shell) command(script string) *exec.Cmd {
	c := exec.Command(s.path, slices.Concat(s.options, []string{"-c", script})...)
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return c
}
