package logging

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// logReader takes a write whenever the test lets it.
type logReader struct {
	let  chan error // one for each write
	read bytes.Buffer
}

func (r *logReader) Write(p []byte) (int, error) {
	if err := <-r.let; err != nil {
		return 0, err
	}
	return r.read.Write(p)
}

func TestLogBuffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &logReader{let: make(chan error)}
		b := NewBuffer(r)
		b.limit = 300
		log := slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		}}))
		b.ReportTo(log, nil)
		line := func(i int) { fmt.Fprintf(b, "line %04d\n", i) } // ten bytes
		line(0)
		synctest.Wait() // it is being written, and nobody reads
		for i := range 35 {
			line(i + 1)
		}
		r.let <- nil
		r.let <- nil
		synctest.Wait()
		if got := r.read.String(); !strings.HasPrefix(got, "line 0000\nline 0001\n") || !strings.HasSuffix(got, "line 0030\n") {
			t.Errorf("read %q", got)
		}
		r.read.Reset()
		r.let <- nil
		synctest.Wait()
		if got := r.read.String(); !strings.Contains(got, "log lines were lost") || !strings.Contains(got, "lines=5\n") {
			t.Errorf("read %q", got)
		}
		r.read.Reset()
		line(1)
		r.let <- errors.New("no space")
		line(2)
		r.let <- nil
		r.let <- nil
		synctest.Wait()
		if got := r.read.String(); !strings.HasPrefix(got, "line 0002\n") || !strings.Contains(got, "lines=1\n") {
			t.Errorf("read %q", got)
		}
		r.read.Reset()

		line(3)
		go func() { time.Sleep(closeTimeout / 2); r.let <- nil }()
		b.Close()
		if got := r.read.String(); got != "line 0003\n" {
			t.Errorf("the last words are %q", got)
		}
	})
}

// TestLogBufferGivesUp: a reader that hangs does not hold up the end for long.
func TestLogBufferGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &logReader{let: make(chan error)}
		b := NewBuffer(r)
		fmt.Fprintln(b, "never read")
		start := time.Now()
		b.Close()
		if took := time.Since(start); took != closeTimeout {
			t.Errorf("Close took %v", took)
		}
		close(r.let)
	})
}
