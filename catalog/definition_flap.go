package catalog

import "time"

// minFlapWindow is the shortest default flap window.
const minFlapWindow = 30 * time.Second

// Flapping returns the settings of flap detection. A check flaps when it enters or leaves critical more than limit
// times within window. It is then held critical until it has had no failure for calm. A limit of 0 disables detection.
func (d *CheckDefinition) Flapping() (limit int, window, calm time.Duration) {
	if d.FlapLimit <= 0 {
		return 0, 0, 0
	}
	interval := max(d.Interval, MinInterval)
	window = d.FlapWindow
	if window == 0 {
		// This fits twice the limit of transitions at the fastest possible rate.
		downAndUp := max(d.FailuresBeforeCritical, 1) + max(d.SuccessBeforePassing, 1)
		window = max(minFlapWindow, time.Duration(d.FlapLimit*downAndUp)*interval)
	}
	return d.FlapLimit, window, max(window/3, 2*interval)
}

// maxFlapLimit bounds the history that flap detection keeps for a check.
const maxFlapLimit = 1000

func (d *CheckDefinition) validateFlapping(p *Problems) {
	switch {
	case d.FlapLimit < 0:
		p.add("flap_limit", "%d is negative", d.FlapLimit)
	case d.FlapLimit > maxFlapLimit:
		p.add("flap_limit", "%d is more than the maximum, %d", d.FlapLimit, maxFlapLimit)
	case d.FlapWindow < 0:
		p.add("flap_window", "%v is negative", d.FlapWindow)
	case d.FlapLimit == 0 && d.FlapWindow != 0:
		p.add("flap_window", "has no effect without flap_limit")
	case d.FlapLimit > 0 && !d.Kind().Probing() && d.Kind() != KindNone:
		p.add("flap_limit", "has no effect on %s checks, which are not probed at intervals", d.Kind())
	case d.FlapWindow != 0 && d.FlapWindow < time.Duration(d.FlapLimit)*d.Interval:
		p.add("flap_window", "%v is too short for more than %d changes (flap_limit) at an interval of %v", d.FlapWindow, d.FlapLimit, d.Interval)
	}
}
