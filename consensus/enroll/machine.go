package enroll

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"strings"
)

// MachineFile, in the data directory, describes the machine that has enrolled. A copy of the directory has the host's key
// too, so the servers cannot tell it from a host that has moved. The copy must notice that by itself.
const MachineFile = "tls/machine.json"

// Machine is the content of [MachineFile].
type Machine struct {
	ID       string `json:",omitempty"` // a hash of /etc/machine-id, which is not meant to be shown
	Hostname string `json:",omitempty"`
	// Address is where the agent has last run.
	Address netip.Addr `json:",omitzero"`
	// Doubt is how the machine changed when its address did, which was too little to be sure of a copy.
	Doubt string `json:",omitempty"`
	// Twin is an address at which an agent with the same key was running, while this one was too.
	Twin string `json:",omitempty"`
}

// ThisMachine describes the machine of this process. A field is empty if the system does not have it.
func ThisMachine() (m Machine) {
	if id, err := os.ReadFile("/etc/machine-id"); err == nil && len(bytes.TrimSpace(id)) == 32 {
		m.ID = hexSum(append([]byte("muster "), bytes.TrimSpace(id)...))[:32]
	}
	m.Hostname, _ = os.Hostname()
	return m
}

// ParseMachine reads the content of a [MachineFile]. A missing or damaged one describes no machine, and so fits all.
func ParseMachine(file []byte) (m Machine) {
	if json.Unmarshal(file, &m) != nil {
		return Machine{}
	}
	return m
}

// File returns the content of a [MachineFile].
func (m Machine) File() []byte {
	text, _ := json.Marshal(m) // strings always encode
	return append(text, '\n')
}

// differences lists how the machine of now differs from m.
func (m Machine) differences(now Machine) (list []string) {
	if m.Hostname != "" && now.Hostname != "" && m.Hostname != now.Hostname {
		list = append(list, fmt.Sprintf("the host name was %.64q", m.Hostname))
	}
	if m.ID != "" && now.ID != "" && m.ID != now.ID {
		list = append(list, "/etc/machine-id has changed")
	}
	return list
}

// Accept returns the description of the machine of now, whose agent runs at an address and is no copy of m. Otherwise two
// changes that are years apart would add up.
func (m Machine) Accept(now Machine, at netip.Addr) Machine {
	if now.Address, now.Doubt = at, m.Doubt; at != m.Address {
		now.Doubt = m.DoubtAbout(now)
	}
	return now
}

// DoubtAbout returns a sign that the machine of now may be a copy, or "".
func (m Machine) DoubtAbout(now Machine) string {
	return cmp.Or(strings.Join(m.differences(now), ", and "), m.Doubt)
}

// CopiedTo returns the evidence that the machine of now has a copy of m's data directory, or "". One difference is not
// enough: containers get a new host name at each start, and some systems a new ID.
func (m Machine) CopiedTo(now Machine) string {
	switch differences := m.differences(now); {
	case m.Twin != "":
		return fmt.Sprintf("an agent with the same key ran at %.64s at the same time", m.Twin)
	case len(differences) > 1:
		return strings.Join(differences, ", and ")
	}
	return ""
}
