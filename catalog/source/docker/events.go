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

// Event is something that happened to a container: the part of Docker's event that is looked at.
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

// trim leaves out what may hold secrets: labels, and the commands in actions such as "exec_start: sh -c ...".
func (e *Event) trim() {
	e.Action = e.action()
	kept := map[string]string{}
	if signal, is := e.Actor.Attributes["signal"]; is {
		kept["signal"] = signal
	}
	e.Actor.Attributes = kept
}

// action is the first word of what happened.
func (e *Event) action() string {
	action, _, _ := strings.Cut(e.Action, ":")
	return action
}

func (e *Event) at() time.Time { return time.Unix(0, e.TimeNano) }

// Events calls take with everything that happens to containers from a moment on, past events included, until ctx or the
// connection ends.
func (e *Engine) Events(ctx context.Context, since time.Time, take func(Event)) error {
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
			take(event)
		}
	}
}

// signals are the numbers of signals that stop containers.
var signals = map[string]int{"HUP": 1, "INT": 2, "QUIT": 3, "ABRT": 6, "KILL": 9, "USR1": 10, "USR2": 12, "TERM": 15, "WINCH": 28, "PWR": 30}

// signalNumber reads a signal as people and engines write it: "15", "TERM", "SIGRTMIN+3". 0: it is none that is known.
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

// stopTime is how long the container has to end after its stop signal.
func (c *Container) stopTime() time.Duration {
	if t := c.Config.StopTimeout; t != nil && *t >= 0 {
		return time.Duration(*t) * time.Second
	}
	return 10 * time.Second
}
