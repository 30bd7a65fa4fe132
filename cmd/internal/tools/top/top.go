// Package top implements the live terminal view of a cluster: services by health, changes as they happen, and the
// status of the agent.
//
// [Model] holds the state of the display. Messages update it and it renders as text; it uses no clock, agent or
// terminal. [Feed] reads from an agent and produces the messages. [Run] connects both to a terminal, and [Once] builds
// a model for printing.
package top

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"

	"muster/catalog/api"
)

// The messages that Model.Update accepts.
type (
	// Loaded carries a full read of the catalog.
	Loaded struct {
		At    time.Time
		Nodes []api.NodeInfo
	}
	// Changed carries one change of the catalog.
	Changed struct {
		At     time.Time
		Change *api.CatalogChange
	}
	// Connected reports that the change stream works again.
	Connected struct{}
	// Disconnected reports that the change stream has failed.
	Disconnected struct {
		At  time.Time
		Err error
	}
	// Clock carries the current time.
	Clock struct{ Now time.Time }
	// Size carries the size of the terminal, in cells.
	Size struct{ Width, Height int }
	// Key is a key press.
	Key struct {
		Name string // such as "a", "up", "ctrl+c"
		Text string // the text that it types, if any
	}
	// Batch is a sequence of messages.
	Batch []any
)

// Action is what the caller of Model.Update must do next.
type Action int

// The actions.
const (
	Nothing Action = iota
	Quit
	Suspend // suspend the process, as Ctrl-Z does
	Reload  // read the whole catalog again
)

// Config configures Run.
type Config struct {
	Agent    Agent
	Interval time.Duration // between two samples of the agent's metrics
	Colour   bool
	Input    io.Reader // nil means standard input, or the controlling terminal if that is redirected
	Output   io.Writer // the terminal
}

// Run shows the live view until the user quits, a signal arrives, or ctx ends.
func Run(ctx context.Context, cfg Config) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	feed := NewFeed(cfg.Agent, cfg.Interval)
	options := []tea.ProgramOption{tea.WithContext(ctx), tea.WithOutput(cfg.Output), tea.WithWindowSize(80, 24)} // used if the terminal reports no size
	if cfg.Input != nil {
		options = append(options, tea.WithInput(cfg.Input))
	}
	program := tea.NewProgram(screen{New(cfg.Colour), feed}, options...)
	var feeding sync.WaitGroup
	feeding.Go(func() { feed.Run(ctx, func(message any) { program.Send(message) }) })
	_, err := program.Run()
	ended := ctx.Err() != nil
	cancel()
	feeding.Wait()
	if ended || errors.Is(err, tea.ErrInterrupted) {
		return nil
	}
	return err
}

// screen adapts a Model to bubbletea.
type screen struct {
	model *Model
	feed  *Feed
}

// Init implements tea.Model.
func (s screen) Init() tea.Cmd { return nil }

// Update implements tea.Model.
func (s screen) Update(message tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := message.(type) {
	case tea.WindowSizeMsg:
		message = Size{msg.Width, msg.Height}
	case tea.KeyPressMsg:
		message = Key{msg.String(), msg.Text}
	case tea.PasteMsg:
		message = Key{"paste", msg.Content}
	}
	switch s.model.Update(message) {
	case Quit:
		return s, tea.Quit
	case Suspend:
		return s, tea.Suspend
	case Reload:
		s.feed.Reload()
	}
	return s, nil
}

// View implements tea.Model.
func (s screen) View() tea.View {
	view := tea.NewView(s.model.View())
	view.AltScreen = true
	return view
}
