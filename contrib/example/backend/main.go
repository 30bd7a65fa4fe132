// Command backend is a web server for trying health checks. It answers every request with its listen address, until it
// is told to fail:
//
//	curl -d fail http://127.0.0.1:9001/mode    answer with 503
//	curl -d hang http://127.0.0.1:9001/mode    do not answer
//	curl -d ok http://127.0.0.1:9001/mode      work again
//
// Anybody who reaches the port can do that.
package main

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"
)

const usage = `usage: backend ADDRESS:PORT

To change its answers: curl -d fail|hang|ok http://ADDRESS:PORT/mode`

func main() {
	if len(os.Args) != 2 || strings.HasPrefix(os.Args[1], "-") {
		fmt.Fprintln(os.Stderr, usage)
		os.Exit(2)
	}

	if err := serve(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, "backend:", err)
		os.Exit(1)
	}
}

func serve(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	fmt.Println("listening on", listener.Addr())

	server := &http.Server{Handler: newBackend(address), ReadHeaderTimeout: 5 * time.Second}
	return server.Serve(listener)
}
