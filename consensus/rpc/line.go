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

// feedConn is the server's end of a feed.
type feedConn struct {
	to      io.Writer
	acks    bool        // the follower acknowledges heartbeats and replies to requests
	acked   atomic.Bool // an ack arrived since the last check
	replies io.ReadCloser
	end     func() // must be called when the feed ends
}

// acceptFeed sends the response header of a feed. It hijacks an HTTP/1.1 connection, so that each change costs one
// write without HTTP framing, and calls left when that follower disconnects. With HTTP/2 the request's context ends
// instead.
func acceptFeed(w http.ResponseWriter, r *http.Request, left context.CancelFunc) (*feedConn, error) {
	control := http.NewResponseController(w)
	if r.ProtoMajor > 1 {
		w.Header().Set("Content-Type", feedType)
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout)) // package view sets a new one for each message
		return &feedConn{to: w, end: func() {}}, control.Flush()
	}
	conn, _, err := control.Hijack()
	if err != nil {
		return nil, err
	}
	var watching sync.WaitGroup
	replies, replied := io.Pipe()
	l := &feedConn{to: conn, acks: r.Header.Get("Upgrade") == feedProtocol, replies: replies, end: func() {
		_ = conn.Close()
		_ = replies.Close()
		watching.Wait()
	}}
	head := "HTTP/1.1 200 OK\r\nContent-Type: " + feedType + "\r\nConnection: close\r\n"
	if l.acks {
		head = "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: " + feedProtocol + "\r\n"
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
		_ = replied.CloseWithError(l.readLoop(conn, replied))
	})
	return l, nil
}

// readLoop reads acks and replies until the follower disconnects. The buffer is small, because there are thousands of
// followers and they rarely send more than a byte.
func (l *feedConn) readLoop(conn io.Reader, replied io.Writer) error {
	in := bufio.NewReaderSize(conn, 16)
	for {
		first, err := in.ReadByte()
		switch {
		case err != nil:
			return err
		case !l.acks: // such a follower must send nothing
			return errUnexpectedData
		case first == heartbeatAck[0]:
			l.acked.Store(true)
			continue
		}
		if err := errors.Join(in.UnreadByte(), view.PassReply(replied, in)); err != nil {
			return err
		}
	}
}

var errUnexpectedData = errors.New("unexpected data from the follower")

const (
	feedType = "application/octet-stream"
	// feedProtocol is the Upgrade token of a feed whose follower acknowledges each heartbeat with a byte, and replies
	// to requests about its rows. Older servers do not switch to it.
	feedProtocol = "muster-feed"
)
