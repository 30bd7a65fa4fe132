package rpc

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"muster/catalog/view"
)

// line is where a feed goes.
type line struct {
	to      io.Writer
	answers bool          // the follower answers heartbeats, and questions
	heard   atomic.Bool   // it did since this was last looked at
	replies io.ReadCloser // to questions
	end     func()        // to be called when the feed is over
}

// openLine tells a follower that it is served. Who asked over HTTP/1.1 has the connection for itself from
// then on: a change costs one write, without what HTTP puts around it. The function left is called when such a follower goes away. For
// others the context of the request ends.
func openLine(w http.ResponseWriter, r *http.Request, left context.CancelFunc) (*line, error) {
	control := http.NewResponseController(w)
	if r.ProtoMajor > 1 {
		w.Header().Set("Content-Type", feedType)
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // view sets its own for each message
		return &line{to: w, end: func() {}}, control.Flush()
	}
	conn, _, err := control.Hijack()
	if err != nil {
		return nil, err
	}
	var watching sync.WaitGroup
	replies, replied := io.Pipe()
	l := &line{to: conn, answers: r.Header.Get("Upgrade") == answeredFeed, replies: replies, end: func() {
		_ = conn.Close()
		_ = replies.Close()
		watching.Wait()
	}}
	head := "HTTP/1.1 200 OK\r\nContent-Type: " + feedType + "\r\nConnection: close\r\n"
	if l.answers {
		head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + answeredFeed + "\r\n"
	}
	head += modeHeader + ": " + w.Header().Get(modeHeader) + "\r\n\r\n"
	if err = conn.SetDeadline(time.Now().Add(writeTimeout)); err == nil {
		_, err = io.WriteString(conn, head)
	}
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		l.end()
		return nil, err
	}
	watching.Go(func() {
		defer left()
		_ = replied.CloseWithError(l.listen(conn, replied))
	})
	return l, nil
}

// listen takes what a follower says until it goes away. There are thousands, and they seldom say more than a byte.
func (l *line) listen(conn io.Reader, replied io.Writer) error {
	in := bufio.NewReaderSize(conn, 16)
	for {
		first, err := in.ReadByte()
		switch {
		case err != nil:
			return err
		case !l.answers: // others say nothing more
			return errSaid
		case first == answer[0]:
			l.heard.Store(true)
			continue
		}
		if err := errors.Join(in.UnreadByte(), view.PassReply(replied, in)); err != nil {
			return err
		}
	}
}

// errSaid ends the feed of a follower that says what it must not.
var errSaid = errors.New("the follower sends something")

const (
	feedType = "application/octet-stream"
	// answeredFeed is the protocol of a feed whose follower sends a byte for each heartbeat, and replies to questions about its rows.
	// Servers of older versions do not switch to it.
	answeredFeed = "muster-feed"
)
