package timeline

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/health"
	"muster/catalog/pkg/wait"
)

const (
	// maxClockLead is how far a caller's clock may be ahead.
	maxClockLead = time.Minute
	// recentlyGone is how long At still lists an instance after its deregistration, which may be what the caller looks for.
	recentlyGone = 10 * time.Minute
	// maxSpan bounds the work of a query: each event within the span needs the verdicts of all instances.
	maxSpan = time.Second
)

// Moment selects a name of a service in the past.
type Moment struct {
	Service string
	Tag     string // the part of the name left of the service; may be empty
	At      time.Time
	// Span asks for how long instances were out of DNS during that time before At. It is at most a second.
	Span time.Duration
}

// At returns a service as it was at a moment. It starts from the present, and undoes the events after that moment. The
// error is Invalid for a moment that the timeline does not reach.
func (t *Timeline) At(m Moment, reader *Reader) (*api.PastService, error) {
	service, when := m.Service, m.At
	t.fileMu.Lock()
	defer t.fileMu.Unlock()
	defer t.noticeDamage()
	now := t.cfg.Snapshot() // first, so that the file has all events up to it
	reader.learnHosts(now)
	begins, ends := t.extent()
	switch {
	case m.Span < 0 || m.Span > maxSpan:
		return nil, catalog.Errorf(catalog.Invalid, "span: %v is outside 0s..%v", m.Span, maxSpan)
	case when.Before(begins):
		return nil, catalog.Errorf(catalog.Invalid, "at: the history of %s begins at %s; another server may reach further back", t.cfg.Server, begins.Format(time.RFC3339))
	case time.Until(when) > maxClockLead:
		return nil, catalog.Errorf(catalog.Invalid, "at: %s is in the future", when.Format(time.RFC3339))
	}
	r := rewind{when: when, from: wait.Later(begins, when.Add(-m.Span)), reader: reader, instances: map[ref]*rewound{}}
	group := groupOf(service)
	var dated time.Time // of the last line that is not in the future
	err := t.file.scan(func(l *line) error {
		misdated := inFuture(l.time)
		if !misdated {
			dated = l.time.UTC()
		}
		if (!l.concerns(group) || l.is(api.HistoryService)) && !l.is(api.HistoryCluster) && !l.is(api.HistorySetting) {
			return nil
		}
		e, err := l.event()
		if misdated { // with its own date, it would be undone for every moment
			e.Time = dated
			r.doubt("some events were recorded under a clock that was ahead, and their time is not known")
		}
		r.see(&e)
		return err
	})
	if err != nil {
		return nil, err
	}
	rows := newHosts(now)
	for _, i := range now.InstancesOf(service) {
		present := rows.subjectOf(i).state()
		r.instance(i.Node, i.ID).undoTo(&present)
	}
	past := &api.PastService{Server: t.cfg.Server, Service: service, At: when.UTC(), Instances: []api.PastInstance{}, Doubts: []string{}}
	brake, _ := now.WatchBrake(service)
	past.Braked, past.OnlyPassing = *cmp.Or(r.braked, new(brake.Holds())), *cmp.Or(r.onlyPassing, new(now.OnlyPassing()))
	r.list(past, m.Tag)
	if when.After(ends.Add(time.Second)) {
		r.doubt(t.cfg.Server + " knows no leader. Without one, agents drop failed instances by themselves, and the events come later")
	}
	past.Doubts = append(past.Doubts, r.doubts...)
	return past, nil
}

// rewind collects what the events say about one moment.
type rewind struct {
	when                time.Time
	from                time.Time          // the start of the span
	span                []api.HistoryEvent // the events after from, up to when
	reader              *Reader
	instances           map[ref]*rewound
	braked, onlyPassing *bool // nil: no later event
	doubts              []string
}

// rewound is an instance at that moment. Its Status is empty if it was not registered.
type rewound struct {
	api.PastInstance
	deregistered bool // by its last event before the moment
	visible      bool // to the reader
	decided      bool // the first later event has been seen
}

// undoTo takes the state before a later event. The first one has the health, and the first that changes the
// registration has that. An instance that was not registered at that moment gets no registration, because its next
// registration may differ.
func (i *rewound) undoTo(was *api.HistoryState) {
	switch {
	case was == nil:
	case !i.decided:
		i.HistoryState = *was
	case i.Registration == nil && i.Status != "":
		i.Registration = was.Registration
	}
	i.decided = true
}

func (r *rewind) instance(node, id string) *rewound {
	at := refTo(node, id)
	if r.instances[at] == nil {
		r.instances[at] = &rewound{PastInstance: api.PastInstance{Node: node, ID: id}}
	}
	return r.instances[at]
}

func (r *rewind) doubt(text string) {
	if !slices.Contains(r.doubts, text) {
		r.doubts = append(r.doubts, text)
	}
}

// see takes the next event.
func (r *rewind) see(e *api.HistoryEvent) {
	later := e.Time.After(r.when)
	if e.Kind == api.HistorySetting && (e.Name != onlyPassingKey || e.Action == api.ActionGap) {
		return
	}
	if !later && e.Time.After(r.from) {
		r.span = append(r.span, *e)
	}
	switch {
	case e.Kind == api.HistorySetting:
		if later && r.onlyPassing == nil {
			r.onlyPassing = new(wasOnlyPassing(e))
		}
	case e.Action == api.ActionGap && e.Kind == api.HistoryCluster && e.From.IsZero() && !later:
		// Any instance may have changed in the gap, so the events before it do not explain its state.
		for _, i := range r.instances {
			i.Since, i.By, i.Kept, i.deregistered = time.Time{}, nil, false, false
		}
	case e.Action == api.ActionGap:
		if !later || e.From.After(r.when) {
			return
		}
		if e.Kind == api.HistoryInstance && e.Name != "" {
			r.instance(e.Node, e.Name).undoTo(&api.HistoryState{Status: api.StatusUnknown, Why: e.Detail})
		} else {
			r.doubt("the history has a gap: " + e.Detail)
		}
	case e.Kind == api.HistoryBrake && later && r.braked == nil:
		r.braked = new(e.Action != api.ActionEngaged)
	case e.Kind == api.HistoryInstance && later:
		r.instance(e.Node, e.Name).undoTo(e.Was)
	case e.Kind == api.HistoryInstance && r.reader.admit(e):
		i := r.instance(e.Node, e.Name)
		i.Since, i.By, i.Kept, i.deregistered = e.Time, e.By, e.Kept, e.Action == api.ActionDeregistered
	}
}

func wasOnlyPassing(e *api.HistoryEvent) bool { return e.Detail != strconv.FormatBool(true) }

// pastRows is a service at one moment, as far as verdicts need it.
type pastRows struct {
	states              []api.HistoryState // the Status is empty for an instance that is not registered
	braked, onlyPassing bool
}

// decide returns the verdict of each instance for the name with a tag. It is empty for an unknown status.
func (p *pastRows) decide(tag string) []health.Verdict {
	facts, positions := make([]health.Group, 0, len(p.states)), make([]int, 0, len(p.states))
	verdicts := make([]health.Verdict, len(p.states))
	for n := range p.states {
		switch s := &p.states[n]; s.Status {
		case api.StatusUnknown:
		case "":
			verdicts[n] = health.Deregistered
		default:
			facts, positions = append(facts, health.Group{Instance: healthOf(s), Count: 1}), append(positions, n)
		}
	}
	if tag != "" {
		instances, entries := make([]catalog.Instance, len(facts)), make([]catalog.Entry, len(facts))
		for n := range facts {
			if at := p.states[positions[n]].Registration; at != nil {
				instances[n].Tags = at.Tags
			}
			entries[n].Instance = &instances[n]
		}
		selects := health.TagMatcher(entries, tag)
		for n := range facts {
			facts[n].Unselected = !selects(&instances[n])
		}
	}
	service := health.Survey(facts, p.braked, health.Settings{OnlyPassing: p.onlyPassing, ByTag: tag != ""})
	for n, is := range facts {
		verdicts[positions[n]] = service.Decide(is.Instance)
	}
	return verdicts
}

// list adds the instances that the reader may see to past, with their verdicts.
func (r *rewind) list(past *api.PastService, tag string) {
	rows := pastRows{braked: past.Braked, onlyPassing: past.OnlyPassing}
	var all []*rewound
	for _, at := range slices.SortedFunc(maps.Keys(r.instances), compareRefs) {
		i := r.instances[at]
		i.Failed = i.Failed || i.Kept && i.WhenAllCritical == "" // events from servers of level 4 have only Kept
		listed := i.Status != "" || i.deregistered && r.when.Sub(i.Since) < recentlyGone
		i.visible = listed && r.reader.admit(&api.HistoryEvent{Kind: api.HistoryInstance, Service: past.Service, Node: i.Node})
		all, rows.states = append(all, i), append(rows.states, i.HistoryState)
	}
	verdicts := rows.decide(tag)
	if slices.Contains(verdicts, "") && (slices.Contains(verdicts, health.AllCritical) || slices.Contains(verdicts, health.LastPassing)) {
		r.doubt("when_all_critical depends on an instance whose status is unknown")
	}
	past.EmptyMs = r.measure(all, &rows, tag).Milliseconds()
	for n, i := range all {
		i.Status, i.Verdict, i.Kept = cmp.Or(i.Status, api.StatusDeregistered), string(verdicts[n]), verdicts[n].Kept()
		if i.visible {
			past.Instances = append(past.Instances, i.PastInstance)
		}
	}
}

// measure undoes the events of the span, and adds up for how long each instance was out. It returns for how long all
// were. rows holds the states of all at the end of the span, and is modified.
func (r *rewind) measure(all []*rewound, rows *pastRows, tag string) (empty time.Duration) {
	positions, out := make(map[ref]int, len(all)), make([]time.Duration, len(all))
	for n, i := range all {
		positions[refTo(i.Node, i.ID)] = n
	}
	until := r.when
	countFrom := func(from time.Time) {
		lasted := until.Sub(from)
		if lasted <= 0 {
			return
		}
		until = from
		answered := false
		for n, v := range rows.decide(tag) {
			if i := all[n]; v == "" || v.In() {
				answered = answered || i.visible
			} else {
				out[n] += lasted
				i.OutMs, i.OutWhy = out[n].Milliseconds(), cmp.Or(i.OutWhy, v.Explain(rows.states[n].Why))
			}
		}
		if !answered {
			empty += lasted
		}
	}
	for _, e := range slices.Backward(r.span) {
		countFrom(e.Time)
		switch n, listed := positions[refTo(e.Node, e.Name)]; {
		case e.Action == api.ActionGap:
			r.doubt("the history has a gap just before")
			return empty
		case e.Kind == api.HistoryBrake:
			rows.braked = e.Action != api.ActionEngaged
		case e.Kind == api.HistorySetting:
			rows.onlyPassing = wasOnlyPassing(&e)
		case e.Kind == api.HistoryInstance && listed:
			was := *cmp.Or(e.Was, &api.HistoryState{})
			was.Registration = cmp.Or(was.Registration, rows.states[n].Registration)
			rows.states[n] = was
		}
	}
	countFrom(r.from)
	return empty
}
