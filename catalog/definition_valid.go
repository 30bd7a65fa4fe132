package catalog

import (
	"net"
	"strconv"
	"time"
)

// Lower limits of a check's durations. Probing faster than MinInterval only adds load.
const (
	MinInterval = 100 * time.Millisecond
	MinTTL      = 100 * time.Millisecond
	// MinDeregisterAfter keeps a short outage from deleting registrations.
	MinDeregisterAfter = time.Minute
)

// Validate returns all errors in a check definition. Inside a service definition (ofService), the ID and name are
// optional.
func (d *CheckDefinition) Validate(ofService bool) Problems {
	var p Problems
	if !ofService && d.ID == "" && d.Name == "" {
		p.add("name", "a check needs a name or an id")
	}
	if HasControl(d.ID) {
		p.add("id", "contains a control character")
	}
	if d.Status != "" && !d.Status.Valid() {
		p.add("status", "%q is not one of passing, warning, critical", string(d.Status))
	}
	d.validateKind(&p)
	d.validateTimes(&p)
	d.validateFlapping(&p)
	d.validateObservers(&p)
	for _, n := range []struct {
		field string
		value int
	}{
		{"success_before_passing", d.SuccessBeforePassing},
		{"failures_before_warning", d.FailuresBeforeWarning},
		{"failures_before_critical", d.FailuresBeforeCritical},
		{"output_max_size", d.OutputMaxSize},
		{"pid", d.Pid},
		{"observers", d.Observers},
	} {
		if n.value < 0 {
			p.add(n.field, "%d is negative", n.value)
		}
	}
	if d.FailuresBeforeWarning > max(d.FailuresBeforeCritical, 1) {
		p.add("failures_before_warning", "%d is over failures_before_critical (%d)", d.FailuresBeforeWarning, max(d.FailuresBeforeCritical, 1))
	}
	return p
}

func (d *CheckDefinition) validateTimes(p *Problems) {
	switch k := d.Kind(); {
	case k.Probing():
		if d.Interval == 0 {
			p.add("interval", "is missing; a %s check needs one, such as \"10s\"", k)
		} else if d.Interval < MinInterval {
			p.add("interval", "%v is less than the minimum, %v", d.Interval, MinInterval)
		}
	case k == KindTTL:
		if d.TTL < MinTTL {
			p.add("ttl", "%v is less than the minimum, %v", d.TTL, MinTTL)
		}
	}
	if d.Timeout < 0 {
		p.add("timeout", "%v is negative", d.Timeout)
	}
	if d.MaxAge < 0 {
		p.add("max_age", "%v is negative", d.MaxAge)
	}
	if a := d.DeregisterCriticalServiceAfter; a < 0 {
		p.add("deregister_critical_service_after", "%v is negative", a)
	}
}

// validHostPort accepts host:port, and :port for this host.
func validHostPort(s string) error {
	_, port, err := net.SplitHostPort(s)
	if err != nil {
		return Errorf(Invalid, "%q is not host:port", s)
	}
	if n, err := strconv.Atoi(port); err != nil || n < 1 || n > 65535 {
		return Errorf(Invalid, "%q: port %q is outside 1..65535", s, port)
	}
	return nil
}
