package clientcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"nova/prod/s2"
)

var oneRecord = []s2.SequencedRecord{{Record: s2.Record{Body: []byte("x")}}}

func TestRecordsInAPipeAreNotOutYet(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = errors.Join(reader.Close(), writer.Close()) }()
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		out, flushed := newWorkerOutput(ctx, writer, false), make(chan error, 1)
		printAndFlush := func() { flushed <- errors.Join(out.print(s2.StreamTail{}, oneRecord), out.flush()) }
		go printAndFlush()
		if time.Sleep(time.Minute); len(flushed) > 0 {
			t.Fatal("the flush has not waited for the reader")
		}
		_, err := reader.Read(make([]byte, 100))
		if err := errors.Join(err, <-flushed); err != nil {
			t.Fatal(err)
		}
		go printAndFlush()
		interrupt()
		if err := <-flushed; !errors.Is(err, errOutputUnread) {
			t.Errorf("without a reader the flush gives %v", err)
		}
	})
}

func TestASignalEndsAWriteThatNobodyTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		reader, writer := io.Pipe()
		defer func() { _ = reader.Close() }()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := newWorkerOutput(ctx, writer, false).print(s2.StreamTail{}, oneRecord); !errors.Is(err, errOutputUnread) {
			t.Error(err)
		}
	})
}

func TestARecordDoesNotContinueTheHalfLineOfAnEarlierRun(t *testing.T) {
	for before, want := range map[string]string{"": "", "whole\n": "whole\n", "hal": "hal\n"} {
		name := filepath.Join(t.TempDir(), "out")
		file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.WriteString(before)
		out, stream := newWorkerOutput(t.Context(), file, false), s2.StreamTail{StreamInfo: s2.StreamInfo{Name: "s"}}
		if err := errors.Join(err, out.print(stream, oneRecord), out.print(stream, oneRecord), file.Close()); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(name); string(got) != want+"s\tx\ns\tx\n" {
			t.Errorf("after %q the file has %q: %v", before, got, err)
		}
	}
}
