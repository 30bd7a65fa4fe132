package main

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"muster/cmd/internal/terminal"
	"muster/cmd/muster/console"
	"muster/dns/client"
)

func (s *commandSet) queryCommand() *cli.Command {
	return &cli.Command{
		Name:      "query",
		Usage:     "query a DNS server and print its reply",
		UsageText: s.Name + " query [options] NAME [TYPE]",
		Description: "NAME is used as written; TYPE is A unless given. If the UDP reply is truncated, the query is repeated over TCP.\n" +
			"The exit code is 0 for any reply, and 1 for none.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "server", Value: "127.0.0.1", Usage: "query `HOST`"},
			&cli.UintFlag{Name: "port", Value: 8600, Usage: "at `PORT`", DefaultText: "8600; 853 with -tls and -quic, 443 with -https"},
			console.SwitchFlag("tcp", "use TCP from the start"),
			console.SwitchFlag("tls", "use DNS over TLS, and verify the server's certificate"),
			console.SwitchFlag("https", "use DNS over HTTPS at /dns-query, likewise"),
			console.SwitchFlag("quic", "use DNS over QUIC, likewise"),
			&cli.DurationFlag{Name: "timeout", Value: 5 * time.Second, Usage: "wait no longer than `TIME` for a reply"},
			console.FormatFlag(),
		}, console.TLSFlags("-server")...),
		Action: s.query,
	}
}

func (s *commandSet) query(c *cli.Context) error {
	if err := console.CheckArgs(c, 1, 2, "NAME", "TYPE"); err != nil {
		return err
	}
	name, qtype := c.Args().Get(0), c.Args().Get(1)
	if qtype == "" {
		qtype = "A"
	}
	o := client.Options{TCP: c.Bool("tcp"), HTTPS: c.Bool("https"), QUIC: c.Bool("quic"), Timeout: c.Duration("timeout")}
	port := c.Uint("port")
	if c.Bool("tls") || o.HTTPS || o.QUIC {
		if c.Bool("tls") && o.HTTPS || o.QUIC && (c.Bool("tls") || o.HTTPS) {
			return console.Usagef(c, "-tls, -https and -quic: one of them")
		}
		var err error
		if o.TLS, err = s.TLS(c); err != nil {
			return err
		}
		if !c.IsSet("port") {
			port = map[bool]uint{true: 443, false: 853}[o.HTTPS]
		}
	}
	if port == 0 || port > 65535 {
		return console.Usagef(c, "-port %d is not a port", port)
	}
	if o.Timeout <= 0 {
		return console.Usagef(c, "-timeout %v must be more than 0", o.Timeout)
	}
	server := net.JoinHostPort(strings.Trim(c.String("server"), "[]"), strconv.FormatUint(uint64(port), 10))
	r, err := client.Query(c.Context, server, name, qtype, o)
	if err != nil {
		if hint := console.UntrustedHint(err); hint != "" {
			return fmt.Errorf("%w%s", err, hint)
		}
		return err
	}
	return s.Show(c, r, func(w io.Writer) { printReply(w, r) })
}

// printReply prints a DNS reply as text: header, EDNS, sections and server.
func printReply(w io.Writer, r *client.Reply) {
	fmt.Fprintf(w, "%s, %s, id %d\n", r.Rcode, r.Opcode, r.ID)
	fmt.Fprintf(w, "flags: %s; answer: %d, authority: %d, additional: %d\n",
		strings.Join(r.Flags, " "), len(r.Answer), len(r.Authority), len(r.Additional))
	if e := r.EDNS; e != nil {
		do := ""
		if e.DO {
			do = ", do"
		}
		fmt.Fprintf(w, "EDNS: version %d, udp size %d%s\n", e.Version, e.UDPSize, do)
		for _, option := range e.Options {
			fmt.Fprintf(w, "EDNS: %s\n", terminal.Printable(option))
		}
		for _, x := range e.Errors {
			fmt.Fprintf(w, "EDE: %s\n", terminal.Printable(x.String()))
		}
	}
	question := []string{}
	if r.Question != "" {
		question = append(question, r.Question)
	}
	for _, section := range []struct {
		name  string
		lines []string
	}{{"Question", question}, {"Answer", r.Answer}, {"Authority", r.Authority}, {"Additional", r.Additional}} {
		if len(section.lines) == 0 {
			continue
		}
		fmt.Fprintf(w, "\n%s:\n", section.name)
		for _, line := range section.lines {
			fmt.Fprintf(w, "    %s\n", line)
		}
	}
	again := ""
	if r.Retried {
		again = ", after a reply cut short over udp"
	}
	fmt.Fprintf(w, "\n%s (%s%s), %s, %d bytes\n", r.Server, r.Protocol, again, r.Took.Round(time.Microsecond), r.Size)
}
