package cmdtest

import (
	"context"
	"fmt"
	"io"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"nova/internal/testkit/novabin"
)

func OnTerminal(t *testing.T, typed string, command func(context.Context, *os.File) int) (code int, screen string) {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	defer func() { check(keyboard.Close()) }()
	check(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	check(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	check(err)
	ctx, interrupt := context.WithTimeout(t.Context(), time.Minute)
	defer interrupt()
	shown, ended := &novabin.Output{}, make(chan struct{})
	go func() {
		defer close(ended)
		_, _ = io.Copy(shown, keyboard) // It fails when the terminal is closed.
	}()
	go func() {
		if _, asked := shown.Await(ctx, `\[y/N\]`); asked {
			if _, err := keyboard.WriteString(typed); err != nil || typed == "" {
				interrupt()
			}
		}
	}()
	code = command(ctx, terminal)
	_, err = keyboard.WriteString("\n") // An interrupted command still reads.
	check(err)
	check(terminal.Close())
	<-ended
	return code, shown.String()
}
