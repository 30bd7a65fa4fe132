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
			all.Go(func() { failWaiting(s, until) })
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

func failWaiting(c *net.UDPConn, until time.Time) {
	defer c.Close()
	if c.SetReadDeadline(until) != nil { // a query that has been read must still get its reply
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
			_ = client.send(reply) // the client then waits for its timeout
		}
	}
}
