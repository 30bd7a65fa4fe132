package top

import (
	"reflect"
	"time"
)

const (
	maxEvents   = 200    // recent changes to keep
	maxHeldRows = 20_000 // changed rows to queue while paused
)

// page is one of the three screens.
type page int

const (
	servicesPage page = iota
	instancesPage
	checksPage
)

// Model is the state of the display. It is not safe for concurrent use.
type Model struct {
	paint         painter
	width, height int
	now           time.Time

	cluster      *cluster // nil before the first read
	events       []event  // newest last
	streamOutage outage   // failure of the change stream
	sampleOutage outage   // failure of sampling
	sample       *Sample  // the last good sample, or nil
	shown        *Sample  // the sample in the header; older than sample while paused
	rates        Rates
	hasRates     bool

	page         page
	services     list
	instances    list
	scroll       int // lines scrolled off the top of the checks page
	serviceRows  []*service
	openService  string // key of the service whose instances are listed
	selectedNode string // in lower case; with selectedID, the instance whose checks are shown
	selectedID   string
	instanceRows []*instance
	dirty        bool // serviceRows and instanceRows must be rebuilt

	filters     [2]string // for services and for instances
	typing      bool
	onlyFailing bool
	help        bool

	paused   bool
	held     []any // changes queued while paused
	heldRows int   // rows in held; above maxHeldRows, held was dropped
}

// outage records since when something fails, and the last error.
type outage struct {
	since time.Time
	err   error // nil while it works
}

func (t *outage) begin(at time.Time, err error) {
	if t.err == nil {
		t.since = at
	}
	t.err = err
}

// New returns an empty model.
func New(colour bool) *Model {
	return &Model{paint: newPainter(colour), width: 80, height: 24}
}

// Update applies a message to the model.
func (m *Model) Update(message any) Action {
	switch msg := message.(type) {
	case Batch:
		action := Nothing
		for _, one := range msg {
			action = max(action, m.Update(one))
		}
		return action
	case Loaded:
		m.streamOutage = outage{}
		m.receive(msg)
	case Changed:
		m.receive(msg)
	case Connected:
		m.streamOutage = outage{}
	case Disconnected:
		m.streamOutage.begin(msg.At, msg.Err)
	case Sample:
		m.addSample(&msg)
	case Clock:
		m.now = msg.Now
	case Size:
		m.width, m.height = msg.Width, msg.Height
	case Key:
		return m.handleKey(msg)
	}
	return Nothing
}

// receive applies a catalog message, or queues it while the model is paused.
func (m *Model) receive(message any) {
	if !m.paused {
		m.apply(message)
		return
	}
	switch msg := message.(type) {
	case Loaded:
		m.held, m.heldRows = nil, 0
	case Changed:
		m.heldRows += len(msg.Change.Nodes) + len(msg.Change.Services) + len(msg.Change.Checks) + len(msg.Change.Gone)
	}
	if m.heldRows > maxHeldRows {
		m.held = nil
		return
	}
	m.held = append(m.held, message)
}

func (m *Model) apply(message any) {
	m.dirty = true
	switch msg := message.(type) {
	case Loaded:
		m.cluster = loadCluster(msg.Nodes, m.cluster, msg.At, m.addEvent)
	case Changed:
		if m.cluster != nil {
			m.cluster.apply(msg.Change, msg.At)
		}
	}
}

// resume applies the messages that were queued during a pause.
func (m *Model) resume() Action {
	held, heldRows := m.held, m.heldRows
	m.paused, m.held, m.heldRows, m.shown = false, nil, 0, m.sample
	m.dirty = true
	if heldRows > maxHeldRows {
		return Reload
	}
	for _, message := range held {
		m.apply(message)
	}
	return Nothing
}

func (m *Model) addEvent(e event) {
	m.events = append(m.events, e)
	if len(m.events) >= 2*maxEvents {
		m.events = append([]event(nil), m.events[maxEvents:]...)
	}
}

func (m *Model) addSample(s *Sample) {
	if s.Err != nil {
		m.sampleOutage.begin(s.At, s.Err)
		return
	}
	m.sampleOutage = outage{}
	last := m.sample
	m.sample = s
	if m.paused {
		return
	}
	m.dirty = m.dirty || !reflect.DeepEqual(m.exceptions(), s.Exceptions)
	m.shown = s
	if last != nil {
		m.rates, m.hasRates = ratesBetween(last, s)
	}
}

// arrange filters and sorts the rows of the current page, if they are out of date.
func (m *Model) arrange() {
	if !m.dirty || m.cluster == nil || m.page == checksPage {
		return
	}
	m.dirty = false
	m.cluster.setAnswers(m.exceptions())

	if m.page == servicesPage {
		m.serviceRows = m.cluster.sorted(matcher(m.filters[servicesPage]), m.onlyFailing)
		m.services.followRow(len(m.serviceRows), m.serviceKey)
		return
	}
	m.instanceRows = m.cluster.services[m.openService].sorted(matcher(m.filters[instancesPage]), m.onlyFailing)
	m.instances.followRow(len(m.instanceRows), m.instanceKey)
}

func (m *Model) serviceKey(i int) string  { return m.serviceRows[i].key() }
func (m *Model) instanceKey(i int) string { return m.instanceRows[i].key() }
