// Command caller uses a service by its name, as a program without retries would.
//
// Without -port, it prints the addresses of a name. With -port, it looks the name up and fetches a page from the first
// address, again and again, and prints one line for each request.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net"
	"net/http"
	"strings"
	"time"
)

const (
	pause   = 100 * time.Millisecond
	timeout = 10 * time.Second
)

func main() {
	server := flag.String("dns", "", "ask the DNS server at `HOST:PORT`, and not those of resolv.conf")
	port := flag.String("port", "", "keep calling this `PORT` of the service")
	flag.Parse()

	name := flag.Arg(0)
	resolver := newResolver(*server)

	if *port == "" {
		addresses, err := resolver.LookupHost(context.Background(), name)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(strings.Join(addresses, "\n"))
		return
	}

	for {
		began := time.Now()
		outcome := "ok"
		if err := call(resolver, name, *port); err != nil {
			outcome = "failed: " + err.Error()
		}

		fmt.Println(began.UTC().Format("15:04:05.0"), outcome, time.Since(began).Milliseconds(), "ms")
		time.Sleep(pause)
	}
}

func newResolver(server string) *net.Resolver {
	resolver := &net.Resolver{PreferGo: true}
	if server != "" {
		resolver.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, server)
		}
	}
	return resolver
}

// call tries only the first address. Go's HTTP client would go on to the others, and so hide a dead one.
func call(resolver *net.Resolver, name, port string) error {
	addresses, err := resolver.LookupHost(context.Background(), name)
	if err != nil {
		return err
	}

	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + net.JoinHostPort(addresses[0], port))
	if err != nil {
		return err
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s answers %s", addresses[0], response.Status)
	}
	return nil
}
