package child

import (
	"errors"
	"io"
	"os"
	"os/exec"
	"time"
)

// outputGrace is how long output is still read after the group has exited. Only a process that left the group can keep
// a pipe open that long.
const outputGrace = 250 * time.Millisecond

// pipes carries the program's output. exec.Cmd gets files instead of writers, so that Wait returns when the program
// exits, even if other processes still hold them.
type pipes struct {
	ours, theirs []*os.File
	to           []io.Writer
	copied       chan struct{}
	started      int
}

func attach(cmd *exec.Cmd, c Command) (*pipes, error) {
	p := &pipes{copied: make(chan struct{}, 2)}
	open := func(to io.Writer) (*os.File, error) {
		if to == nil {
			return nil, nil
		}
		r, w, err := os.Pipe()
		if err != nil {
			return nil, err
		}
		p.ours, p.theirs, p.to = append(p.ours, r), append(p.theirs, w), append(p.to, to)
		return w, nil
	}
	out, err := open(c.Stdout)
	if err != nil {
		return nil, err
	}
	errs := out
	if c.Stderr != c.Stdout {
		if errs, err = open(c.Stderr); err != nil {
			p.finish(false)
			return nil, err
		}
	}
	if out != nil {
		cmd.Stdout = out
	}
	if errs != nil {
		cmd.Stderr = errs
	}
	return p, nil
}

func (p *pipes) start(cmd *exec.Cmd, stdin io.Reader) error {
	var in io.WriteCloser
	if stdin != nil {
		var err error
		if in, err = cmd.StdinPipe(); err != nil {
			return err
		}
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	if in != nil {
		go func() {
			_, _ = io.Copy(in, stdin) // a program need not read all its input
			_ = in.Close()
		}()
	}
	for _, w := range p.theirs {
		_ = w.Close() // the program has its own copy
	}
	p.theirs = nil
	for i, r := range p.ours {
		p.started++
		go func() {
			if _, err := io.Copy(p.to[i], r); err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
				_, _ = io.Copy(io.Discard, r) // a failing writer must not block the program
			}
			p.copied <- struct{}{}
		}()
	}
	return nil
}

// finish waits for the remaining output and closes the pipes. If processes are left running, it keeps draining the
// pipes instead, because SIGPIPE would kill them.
func (p *pipes) finish(left bool) {
	for _, r := range p.ours {
		_ = r.SetReadDeadline(time.Now().Add(outputGrace))
	}
	for range p.started {
		<-p.copied
	}
	for _, f := range p.theirs {
		_ = f.Close()
	}
	for _, r := range p.ours {
		if left {
			go drain(r)
		} else {
			_ = r.Close()
		}
	}
}

// drain discards the data of r until all writers have closed it.
func drain(r *os.File) {
	_ = r.SetReadDeadline(time.Time{})
	_, _ = io.Copy(io.Discard, r)
	_ = r.Close()
}
