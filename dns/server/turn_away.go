package server

import (
	"net"
	"os"
	"sync"
	"time"

	mdns "github.com/miekg/dns"
)

// turnAwayTime is how long TurnAway reads. That is enough to empty a full socket.
const turnAwayTime = 100 * time.Millisecond

// turnAwayReplyTime is how long a reply may wait for room in the socket's buffer.
const turnAwayReplyTime = 5 * time.Second

// TurnAway ends the queries that wait in sockets which no server will read, so that their clients ask another server
// without a timeout. UDP gets SERVFAIL, and connections are closed. It skips files that are closed or are no sockets.
func TurnAway(files []*os.File) {
	until := time.Now().Add(turnAwayTime)
	var all sync.WaitGroup
	defer all.Wait()
	for _, f := range files {
		socket, _, _ := openFile(f)
		switch s := socket.(type) {
		case *net.TCPListener:
			all.Go(func() { closeWaiting(s, until) })
		case *net.UDPConn:
			all.Go(func() {
				defer s.Close()
				failWaiting(s, until)
			})
		}
	}
}

func closeWaiting(l *net.TCPListener, until time.Time) {
	defer l.Close()
	for err := l.SetDeadline(until); err == nil; {
		var conn net.Conn
		if conn, err = l.Accept(); err == nil {
			_ = conn.Close()
		}
	}
}

// failWaiting reads queries until a deadline. A query that it has read still gets its reply after that.
func failWaiting(c *net.UDPConn, until time.Time) {
	if c.SetReadDeadline(until) != nil {
		return
	}
	socket, err := adoptSingle(c)
	if err != nil {
		return
	}
	packet := make([]byte, maxQuery)
	for {
		n, client, err := socket.(singleSocket).read(packet, nil)
		if err != nil {
			return
		}
		var query mdns.Msg
		if query.Unpack(packet[:n]) != nil || query.Response {
			continue
		}
		if reply, err := new(mdns.Msg).SetRcode(&query, mdns.RcodeServerFailure).Pack(); err == nil && len(reply) <= n {
			_ = c.SetWriteDeadline(time.Now().Add(turnAwayReplyTime)) // it fails only if the write will fail too
			_ = client.send(reply)                                    // the client then waits for its timeout
		}
	}
}
