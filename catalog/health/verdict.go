package health

// Verdict says whether an instance is in an answer, and why. The API shows the values, so they are fixed.
type Verdict string

// The verdicts of instances that are in.
const (
	Healthy     Verdict = "healthy"
	ByBrake     Verdict = "brake"
	LastPassing Verdict = "last-passing"
	AllCritical Verdict = "all-critical"
	LastOfName  Verdict = "last-of-name"
	LastServer  Verdict = "last-server"
)

// The verdicts of instances that are out.
const (
	Critical     Verdict = "critical"
	Maintenance  Verdict = "maintenance"
	Deregistered Verdict = "deregistered"
	NotPassing   Verdict = "not-passing"
	NotReporting Verdict = "not-reporting"
	NotSelected  Verdict = "not-selected"
	Overdue      Verdict = "late"
)

var verdictTexts = map[Verdict]string{
	Healthy:      "healthy",
	ByBrake:      "critical, kept by the brake",
	LastPassing:  "all are critical, this one was among the last to pass",
	AllCritical:  "all are critical, and it is to be answered then",
	LastOfName:   "gossip considers its host dead, but the name has no other instance",
	LastServer:   "no server is healthy, and the zone needs name servers",
	Critical:     "critical",
	Maintenance:  "in maintenance",
	Deregistered: "deregistered",
	NotPassing:   "in warning, and only_passing is set",
	NotReporting: "its agent cannot reach a server, so its status or its role may be outdated, and there are other instances",
	NotSelected:  "the name selects other instances",
	Overdue:      "slow or flaky, and enough other instances can take over",
}

// Describe returns the reason for people.
func (v Verdict) Describe() string { return verdictTexts[v] }

// Explain returns the reason for people, given the description of the check that decides the instance's status.
func (v Verdict) Explain(check string) string {
	switch {
	case v == Healthy, (v == Critical || v == Maintenance) && check != "":
		return check
	case v == NotPassing || v.Kept():
		return v.Describe() + "; " + check
	case v == Deregistered:
		return "not registered"
	}
	return v.Describe()
}

// In reports whether the instance is in the answer.
func (v Verdict) In() bool { return v == Healthy || v.Kept() }

// Kept reports whether the instance is in the answer although it is critical.
func (v Verdict) Kept() bool {
	return v == ByBrake || v == LastPassing || v == AllCritical || v == LastOfName || v == LastServer
}
