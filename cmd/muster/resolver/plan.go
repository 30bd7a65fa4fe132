package resolver

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"muster/catalog/client"
	"muster/cmd/internal/terminal"
	"muster/cmd/internal/tools/hostdns"
	"muster/cmd/muster/console"
)

// hostPlan is a plan together with the origin of its target. Exported fields appear in the JSON output.
type hostPlan struct {
	*hostdns.Plan
	From string

	defaulted  bool  // no agent answered, so the target has default values
	anchorsErr error // why the trust anchors are unknown; nil if they are known
}

func (s *commandSet) plan(c *cli.Context) error {
	if err := console.CheckArgs(c, 0, 0); err != nil {
		return err
	}
	if c.Bool("containers") {
		return s.planContainers(c)
	}

	_, p, err := s.makePlan(c)
	if err != nil {
		return err
	}
	if err := s.Show(c, p, func(w io.Writer) { printPlan(w, p) }); err != nil {
		return err
	}
	if p.Refused != "" {
		return console.ErrReported
	}
	return nil
}

// makePlan inspects the host and makes a plan for its resolver.
func (s *commandSet) makePlan(c *cli.Context) (*hostdns.Host, *hostPlan, error) {
	t, settings, err := s.target(c)
	if err != nil {
		return nil, nil, err
	}
	h, err := selectHost(c)
	if err != nil {
		return nil, nil, err
	}
	anchorsErr := s.trustAnchors(c, &t)
	use, listeners, err := detectResolver(c, h)
	if err != nil {
		return nil, nil, err
	}
	p, err := hostdns.NewPlan(h, use, t, listeners)
	if err != nil {
		return nil, nil, err
	}
	if text := settings.tlsHint(); text != "" && t.TLSName == "" {
		p.Notes = append(p.Notes, text)
	}
	if _, gone := errors.AsType[*client.UnreachableError](anchorsErr); anchorsErr != nil && !gone && p.Refused == "" {
		p.Notes = append(p.Notes, fmt.Sprintf("no trust anchors are written, because the agent did not report whether muster signs the zones: %v", anchorsErr))
	}
	if settings.defaulted && h.Live() {
		s.Warnf("no agent answers, so its defaults apply. If it has another address, set -http-addr or MUSTER_HTTP_ADDR")
	}
	return h, &hostPlan{p, settings.from, settings.defaulted, anchorsErr}, nil
}

// selectHost returns the directory tree that -root names, or else this machine.
func selectHost(c *cli.Context) (*hostdns.Host, error) {
	root := c.String("root")
	switch {
	case !c.IsSet("root"):
		return &hostdns.Host{}, nil
	case root == "": // an unset variable in a script must not select this machine
		return nil, console.Usagef(c, "-root names no directory")
	}
	root, err := filepath.Abs(root)
	if err != nil {
		return nil, fmt.Errorf("-root: %w", err)
	}
	return &hostdns.Host{Root: root}, nil
}

// detectResolver returns the resolver that -with names or the host uses, and the listeners on port 53.
func detectResolver(c *cli.Context, h *hostdns.Host) (*hostdns.Detection, []hostdns.Listener, error) {
	listeners, err := port53Listeners(h)
	if err != nil {
		return nil, nil, err
	}
	if c.IsSet("with") {
		return &hostdns.Detection{Kind: hostdns.Kind(c.String("with")), Why: "as stated"}, listeners, nil
	}
	use, err := hostdns.Detect(h, listeners)
	if errors.Is(err, hostdns.ErrUnclear) {
		err = fmt.Errorf("%w: choose it with -with %s", err, kindNames())
	}
	return use, listeners, err
}

// port53Listeners returns the listeners on port 53. An image has none.
func port53Listeners(h *hostdns.Host) ([]hostdns.Listener, error) {
	if !h.Live() {
		return nil, nil
	}

	listeners, err := hostdns.Listeners(53)
	if errors.Is(err, hostdns.ErrListenersHidden) {
		return nil, nil // the plan then follows from the files alone
	}
	if err != nil {
		return nil, fmt.Errorf("find out which process uses port 53: %w", err)
	}

	return listeners, nil
}

// printPlan prints a plan as text.
func printPlan(w io.Writer, p *hostPlan) {
	var text strings.Builder
	writePlan(&text, p)
	safePrintf(w, "%s", text.String())
}

// safePrintf prints without control characters. Names of agents and programs, and the files of an image, are untrusted.
func safePrintf(w io.Writer, format string, args ...any) {
	fmt.Fprint(w, terminal.Printable(fmt.Sprintf(format, args...)))
}

func writePlan(w io.Writer, p *hostPlan) {
	rows := [][]string{
		{"Resolver:", fmt.Sprintf("%s (%s)", p.Resolver.Title(), p.Why)},
		{"Zones:", strings.Join(p.Zones, ", ")},
	}
	for _, n := range p.Reverse {
		rows = append(rows, []string{"", fmt.Sprintf("%s (%s)", hostdns.ReverseZone(n), n)})
	}
	rows = append(rows, []string{"Ask:", fmt.Sprintf("%s%s (%s)", p.Server, overTLS(p.TLSName), terminal.OneLine(p.From))})
	console.Table(w, append(rows, portRows(p.Port53)...))
	writeFiles(w, p.Files, p.Notes)
	if p.Refused == "" {
		fmt.Fprintf(w, "\nThen: %s\n", p.Reload)
		return
	}
	fmt.Fprintf(w, "\nNothing will be written: %s.\n", p.Refused)
	printSteps(w, p.Steps)
}

func writeFiles(w io.Writer, files []hostdns.File, notes []string) {
	for _, f := range files {
		fmt.Fprintf(w, "\n%s %s\n", f.Action, f.Path)
		if f.Text == "" || f.Action == hostdns.Keep || f.Action == hostdns.Refuse {
			continue
		}
		for line := range strings.Lines(f.Text) {
			fmt.Fprintf(w, "    %s", line)
		}
	}

	for _, n := range notes {
		fmt.Fprintf(w, "\nNote: %s.\n", n)
	}
}

func overTLS(name string) string {
	if name == "" {
		return ""
	}
	return " over TLS, as " + name
}

// portRows lists the listeners, one row per address and program.
func portRows(listeners []hostdns.Listener) [][]string {
	var rows [][]string
	head := "Port 53:"
	for i := 0; i < len(listeners); {
		first, protocols := listeners[i], []string{}
		for ; i < len(listeners) && listeners[i].Addr == first.Addr && listeners[i].String() == first.String(); i++ {
			protocols = append(protocols, listeners[i].Protocol)
		}
		rows = append(rows, []string{head, fmt.Sprintf("%s (%s): %s", first.Addr.Addr(), strings.Join(protocols, ", "), terminal.OneLine(first.String()))})
		head = ""
	}
	return rows
}

func printSteps(w io.Writer, steps []string) {
	for i, step := range steps {
		safePrintf(w, "  %d. %s\n", i+1, step)
	}
}
