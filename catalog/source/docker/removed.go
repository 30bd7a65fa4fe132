package docker

import (
	"context"
	"errors"
	"time"

	"muster/catalog/pkg/wait"
)

// removalInterval is the pause between two searches for removed containers.
const removalInterval = 2 * time.Second

// stoppedContainers has the maintenance of containers that are not running. source.Handle implements it.
type stoppedContainers interface {
	StoppedContainers() []string
	ForgetContainer(id string)
}

// forgetRemoved ends the maintenance of containers that no longer exist, until ctx ends. It asks the engine instead of
// following its events, because a container may be removed while the agent is down. Usually there is none to ask about.
func forgetRemoved(ctx context.Context, engine *Engine, stopped stoppedContainers) {
	for wait.Sleep(ctx, removalInterval) == nil {
		for _, id := range stopped.StoppedContainers() {
			_, err := engine.Inspect(ctx, id) // after any other error the maintenance stays, and the next round asks again
			if _, gone := errors.AsType[notFoundError](err); gone {
				stopped.ForgetContainer(id)
			}
		}
	}
}
