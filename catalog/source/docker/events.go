package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Event is the part of a Docker container event that the watcher uses.
type Event struct {
	Type     string
	Action   string
	Actor    Actor
	TimeNano int64 `json:"timeNano"`
}

// Actor is the container that an event is about.
type Actor struct {
	ID         string
	Attributes map[string]string
}

// redact removes what may hold secrets: labels, and the command in actions such as "exec_start: sh -c ...".
func (e *Event) redact() {
	e.Action = e.action()
	kept := map[string]string{}
	if signal, is := e.Actor.Attributes["signal"]; is {
		kept["signal"] = signal
	}
	e.Actor.Attributes = kept
}

// action returns the action without its arguments.
func (e *Event) action() string {
	action, _, _ := strings.Cut(e.Action, ":")
	return action
}

func (e *Event) at() time.Time { return time.Unix(0, e.TimeNano) }

// Events calls handle for every container event from since on, including past ones, until ctx or the connection ends.
func (e *Engine) Events(ctx context.Context, since time.Time, handle func(Event)) error {
	query := url.Values{
		"since":   {fmt.Sprintf("%d.%09d", since.Unix(), since.Nanosecond())},
		"filters": {`{"type":["container"]}`},
	}
	r, err := e.get(ctx, "/events?"+query.Encode())
	if err != nil {
		return err
	}
	defer r.Body.Close()
	in := json.NewDecoder(r.Body)
	for {
		var event Event
		if err := in.Decode(&event); err != nil {
			if err == io.EOF {
				return fmt.Errorf("%s: the engine ended the stream of events", e.socket)
			}
			return fmt.Errorf("%s: events: %w", e.socket, err)
		}
		if event.Type == "container" && event.Actor.ID != "" {
			handle(event)
		}
	}
}

// signals maps the names of common stop signals to their Linux numbers.
var signals = map[string]int{"HUP": 1, "INT": 2, "QUIT": 3, "ABRT": 6, "KILL": 9, "USR1": 10, "USR2": 12, "TERM": 15, "WINCH": 28, "PWR": 30}

// signalNumber parses a signal such as "15", "TERM" or "SIGRTMIN+3". It returns 0 for an unknown one.
func signalNumber(s string) int {
	if n, err := strconv.Atoi(s); err == nil {
		return n
	}
	name := strings.TrimPrefix(strings.ToUpper(s), "SIG")
	if plus, is := strings.CutPrefix(name, "RTMIN+"); is {
		if n, err := strconv.Atoi(plus); err == nil {
			return 34 + n
		}
	}
	return signals[name]
}

// stops reports whether a signal is meant to stop the container.
func (c *Container) stops(signal string) bool {
	n := signalNumber(signal)
	stop := signalNumber(c.Config.StopSignal)
	if c.Config.StopSignal == "" {
		stop = signals["TERM"]
	}
	return n != 0 && (n == stop || n == signals["KILL"])
}

// stopTimeout returns how long the container may take to exit after its stop signal.
func (c *Container) stopTimeout() time.Duration {
	if t := c.Config.StopTimeout; t != nil && *t >= 0 {
		return time.Duration(*t) * time.Second
	}
	return 10 * time.Second
}
