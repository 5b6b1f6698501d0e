package mutants

import (
	"context"
	"os"
	"testing"
	"time"

	"nova/internal/failures"
)

func TestAMutantThatNeverEndsNamesItsSeed(t *testing.T) {
	const variable = "NOVA_TEST_STUCK"
	if os.Getenv(variable) != "" {
		failures.UnderSeed(7, "", func() {
			_, _ = os.NewFile(3, "stuck").WriteString("!") // The parent waits for this.
			time.Sleep(time.Hour)
		})
		return
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = reader.Close(), writer.Close() }()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		_, _ = reader.Read(make([]byte, 1)) // An error means that the test has ended.
		cancel()
	}()
	cmd := Awake{os.Args[0], variable + "=1"}.Command(ctx, ".", "-test.run=^"+t.Name()+"$")
	cmd.ExtraFiles = []*os.File{writer}
	if run := runSimulator(cmd); run.why != "seed 7 did not end" {
		t.Errorf("it ends with %v: %s", run.err, run.why)
	}
}
