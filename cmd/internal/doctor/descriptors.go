package doctor

import (
	"bytes"
	"context"
	"strconv"
)

func checkDescriptors(ctx context.Context, c *agentInfo) []Finding {
	text, err := c.Agent.Metrics(ctx)
	if err != nil {
		return fail("see the agent's log", "%v", err)
	}
	open, known := metricValue(text, "process_open_fds")
	limit, limited := metricValue(text, "process_max_fds")
	if !known || !limited {
		return skip("the agent's system does not report them")
	}
	return evaluateDescriptors(int(open), int(limit))
}

// lowDescriptorLimit is a limit that a few hundred clients can reach.
const lowDescriptorLimit = 4096

func evaluateDescriptors(open, limit int) []Finding {
	const remedy = "raise it (LimitNOFILE= of the service) and restart the agent"
	switch {
	case open >= limit*95/100:
		return fail(remedy, "%d of %d are open: connections are about to be refused", open, limit)
	case open >= limit*80/100:
		return warn(remedy, "%d of %d are open", open, limit)
	case limit < lowDescriptorLimit:
		return warn(remedy, "the agent may open only %d", limit)
	}
	return ok("%d of %d are open", open, limit)
}

// metricValue finds the value of a series, given with its labels, in the Prometheus text format.
func metricValue(text []byte, series string) (float64, bool) {
	for line := range bytes.Lines(text) {
		rest, found := bytes.CutPrefix(line, []byte(series+" "))
		if !found {
			continue
		}
		value, err := strconv.ParseFloat(string(bytes.TrimSpace(rest)), 64)
		return value, err == nil
	}
	return 0, false
}
