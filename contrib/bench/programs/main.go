// Command programs is the Go client of contrib/bench/programs.sh. It connects to port 8080 of a name 20 times a second.
package main

import (
	"fmt"
	"net"
	"os"
	"time"
)

func main() {
	for range time.Tick(50 * time.Millisecond) {
		conn, err := net.Dial("tcp", os.Args[1]+":8080")
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			continue
		}
		fmt.Fprintf(conn, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", os.Args[1])
		_ = conn.Close()
	}
}
