// Command kubernetes plays the kubelet and the users of a cluster, and compares muster's DNS with the API server. The
// scripts that start it are run.sh and contrib/bench/kubernetes.sh.
//
// Its arguments are a sequence of commands; see [commands]. All objects are in the namespace shop.
package main

import (
	"flag"
	"fmt"
	"os"
	"strings"
)

// A command takes a fixed number of arguments.
type command struct {
	arguments int
	run       func(c *cluster, args []string) error
}

var commands = map[string]command{
	"node":    {3, func(c *cluster, a []string) error { return c.createNode(a[0], a[1], a[2]) }},                         // NAME IPV4 IPV6
	"pod":     {4, func(c *cluster, a []string) error { return c.startPod(a[0], a[1], a[2], strings.Split(a[3], ",")) }}, // APP NAME NODE ADDRESSES
	"ready":   {1, func(c *cluster, a []string) error { return c.setReady(a[0], true) }},                                 // POD
	"unready": {1, func(c *cluster, a []string) error { return c.setReady(a[0], false) }},                                // POD
	"delete":  {1, func(c *cluster, a []string) error { return c.deletePod(a[0], 0) }},                                   // POD
	"rollout": {1, func(c *cluster, a []string) error { return c.rollout(a[0]) }},                                        // SERVICE
	"random":  {1, func(c *cluster, a []string) error { return c.random(a[0]) }},                                         // DURATION
	"fill":    {2, func(c *cluster, a []string) error { return c.fill(a[0], a[1]) }},                                     // SERVICES ENDPOINTS
	"delay":   {1, func(c *cluster, a []string) error { return c.delay(a[0]) }},                                          // SERVICE
}

func main() {
	api := flag.String("api", "", "`URL` of the API server")
	ca := flag.String("ca", "", "`file` with its CA")
	token := flag.String("token", "", "token of an administrator")
	dns := flag.String("dns", "", "`address` of an agent's DNS")
	flag.Parse()
	c, err := connect(*api, *ca, *token, *dns)
	if err == nil {
		err = run(c, flag.Args())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "FAIL:", err)
		os.Exit(1)
	}
}

func run(c *cluster, words []string) error {
	for len(words) > 0 {
		next, known := commands[words[0]]
		if !known || len(words) <= next.arguments {
			return fmt.Errorf("%q is not a command with its arguments", words)
		}
		if err := next.run(c, words[1:1+next.arguments]); err != nil {
			return fmt.Errorf("%s: %w", words[0], err)
		}
		words = words[1+next.arguments:]
	}
	return nil
}
