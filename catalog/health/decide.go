package health

import (
	"muster/catalog"
)

// Instance is all that the decision reads of one instance. Equal values get equal verdicts, so a caller may count them.
type Instance struct {
	Status catalog.Status // the worst among its checks and those of its node
	// Agent is the condition of its node while that does not report. Otherwise it is empty.
	Agent catalog.Condition
	// Evidence is Removed if an overlay knows that it is deregistered, and HostDown if only gossip's opinion makes it
	// critical. Otherwise it is empty.
	Evidence catalog.Condition
	Warns    bool // with HostDown: it is in warning apart from that

	// Grade is the worst among its checks, if it passes or warns. It is Sound while its agent does not report, because
	// that agent could not take it back.
	Grade    Grade
	Priority int // as in DNS: those with the lowest are active, and the others are stand-bys

	Guarded         bool
	WhenAllCritical catalog.AllCritical
	Failed          bool // its guard still counts its failure

	Unselected bool // the name selects other instances, for example by a tag
}

// Of reduces an instance's rows. checks are those of its node and its own. transition may be nil.
func Of(i *catalog.Instance, checks []*catalog.Check, transition *catalog.HealthTransition) Instance {
	is := Instance{Status: catalog.Worst(checks)}
	hostDown, others := false, catalog.Passing
	for _, c := range checks {
		if node := NodeCondition(c); !Reports(node) {
			is.Agent = node
		}
		is.Grade = max(is.Grade, GradeOf(c))
		switch {
		case c.Condition == Removed:
			is.Evidence = Removed
		case c.Condition == HostDown:
			hostDown = true
		case c.Status.Rank() > others.Rank():
			others = c.Status
		}
	}
	if hostDown && others.Healthy() && is.Evidence == "" {
		is.Evidence, is.Warns = HostDown, others == catalog.Warning
	}
	if !is.Status.Healthy() || is.Agent != "" {
		is.Grade = Sound
	}
	if i != nil {
		is.Priority = i.Priority()
	}
	if i != nil && i.Guard != nil {
		is.Guarded, is.WhenAllCritical, is.Failed = true, i.Guard.WhenAllCritical, transition != nil && transition.Failed
	}
	return is
}

// Late reports whether the instance is slow or flaky.
func (i Instance) Late() bool { return i.Grade != Sound }

// Independent reports whether the instance's verdict neither depends on other instances nor changes theirs, unless they
// are not independent themselves.
func (i Instance) Independent() bool {
	return !i.Guarded && i.Agent == "" && i.Evidence != HostDown && !i.Late()
}

// Settings are the parts of the configuration and of the question that the decision reads.
type Settings struct {
	OnlyPassing bool // instances in warning are out
	ByTag       bool // the name selects by tag, which may be a role
	KeepLate    bool // late instances count as sound
}

// Service is what the instances of a service contribute to each other's verdicts. It is comparable. With only Settings
// set, it judges an instance by its own status.
type Service struct {
	Settings
	braked      bool
	allCritical bool // no instance passes or warns, selected or not
	noneLeft    bool // no selected instance is in by its own status
	// These say which instances that do not report yield to those that do.
	dropUnheard, dropLostLock bool
	stale                     bool
	late                      lateRule
}

// Group is a number of instances that the decision cannot tell apart.
type Group struct {
	Instance
	Count int
}

// Survey looks at all instances of a service.
func Survey(instances []Group, braked bool, settings Settings) Service {
	s := Service{Settings: settings, braked: braked, allCritical: true, noneLeft: true}
	allReport := true
	anyLate := false
	for _, i := range instances {
		s.allCritical = s.allCritical && !i.Status.Healthy()
		s.noneLeft = s.noneLeft && (i.Unselected || !s.accepts(i.Status))
		allReport = allReport && i.Agent == ""
		anyLate = anyLate || i.Late()
	}

	if !allReport {
		s = s.surveyAgents(instances)
	}
	if anyLate && !s.KeepLate {
		s.late = s.surveyLate(instances)
	}
	return s
}

// surveyAgents adds the rules for instances whose agents do not report.
func (s Service) surveyAgents(instances []Group) Service {
	in, reporting, unheard := 0, 0, 0
	for _, i := range instances {
		if !s.Decide(i.Instance).In() {
			continue
		}
		switch in += i.Count; i.Agent {
		case "":
			reporting += i.Count
		case Unheard:
			unheard += i.Count
		}
	}
	// Nobody yields to nobody. Otherwise a role must not show two holders, and a minority that cannot announce its
	// failures is not worth the risk.
	s.stale = in > 0 && reporting == 0
	s.dropLostLock = reporting > 0 && s.ByTag
	s.dropUnheard = reporting > 0 && (s.ByTag || 2*unheard < in)
	return s
}

// Stale reports whether the answer holds only instances whose agents cannot reach a server.
func (s Service) Stale() bool { return s.stale }

// Decide returns whether an instance is in the answer, and why.
func (s Service) Decide(i Instance) Verdict {
	v := s.byStatus(i)
	if v.In() && (i.Agent == Unheard && s.dropUnheard || i.Agent == LostLock && s.dropLostLock) {
		return NotReporting
	}
	if v == Healthy && s.late.drops(i) {
		return Overdue
	}
	return v
}

func (s Service) byStatus(i Instance) Verdict {
	switch {
	case i.Unselected:
		return NotSelected
	case i.Evidence == Removed:
		return Deregistered
	case i.Status == catalog.Maintenance:
		return Maintenance
	case s.accepts(i.Status):
		return Healthy
	case i.Status == catalog.Warning:
		return NotPassing
	case s.braked && i.Failed:
		return ByBrake
	case s.allCritical && i.WhenAllCritical == catalog.AnswerLastPassing && i.Failed:
		return LastPassing
	case s.allCritical && i.WhenAllCritical == catalog.AnswerAll:
		return AllCritical
	case s.noneLeft && i.Evidence == HostDown && !(i.Warns && s.OnlyPassing): // gossip must not bring an instance in
		return LastOfName
	}
	return Critical
}

func (s Settings) accepts(status catalog.Status) bool {
	return status == catalog.Passing || status == catalog.Warning && !s.OnlyPassing
}

// Alone returns an instance's verdict by its own status, for answers that no guard affects.
func Alone(i Instance, settings Settings) Verdict { return Service{Settings: settings}.Decide(i) }

// MayBeIn reports whether an instance is in by its own status, or has a guard that may keep it. It needs no survey.
func MayBeIn(i Instance, settings Settings) bool {
	return Alone(i, settings).In() || i.Guarded && i.Status != catalog.Maintenance
}
