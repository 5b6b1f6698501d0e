package clientcmd

import (
	"context"
	"errors"
	"io"
	"os"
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
