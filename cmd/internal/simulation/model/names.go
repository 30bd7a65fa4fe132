package model

import (
	"encoding/hex"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// Kind is the first name of a row in the table of names in reference/dns.md.
type Kind string

// The kinds of names.
const (
	ServiceName     Kind = "NAME.service.consul"
	TagName         Kind = "TAG.NAME.service.consul"
	TagsName        Kind = "T1.T2.NAME.service.consul"
	PortName        Kind = "PORT.port.NAME.service.consul"
	RFC2782Name     Kind = "_NAME._tcp.service.consul"
	BrowseName      Kind = "_NAME._tcp.consul"
	QueryName       Kind = "NAME.query.consul"
	AllName         Kind = "NAME.service.all.dcs.consul"
	NearestName     Kind = "NAME.service.nearest.dcs.consul"
	NodeName        Kind = "NODE.node.consul"
	AddressName     Kind = "HEX.addr.consul"
	ServersName     Kind = "consul.service.consul"
	ReverseName     Kind = "1.0.0.10.in-addr.arpa"
	InstanceName    Kind = `ID\.NODE._NAME._tcp.consul`
	ListName        Kind = "_services._dns-sd._udp.consul"
	NameServersName Kind = "ns.consul"
	ZoneName        Kind = "consul"
	ParentName      Kind = "service.consul"
	MeshName        Kind = "NAME.connect.consul"
	OwnName         Kind = "your own records"
)

// Question is a DNS question.
type Question struct {
	Kind       Kind
	Datacenter string // for a query, a reverse name and an own record it is that of the agent
	Subject    string // the service, query, node, address or own name
	Tags       string // separated by dots
	Instance   string // ID\.NODE
	Type       string
	// Spelling selects among the names with the same answer. 0 has the datacenter's name. Only an agent of that datacenter
	// understands 2.
	Spelling int
}

// QueryID returns the ID of the prepared query with a name of one letter.
func QueryID(name string) string { return fmt.Sprintf("00000000-0000-4000-8000-0000000001%x", name) }

// Name returns the domain name of the question.
func (q Question) Name() string {
	zone := []string{q.Datacenter + ".", q.Datacenter + ".dc.", ""}[q.Spelling] + "consul."
	switch q.Kind {
	case TagName, TagsName:
		return q.Tags + "." + q.Subject + ".service." + zone
	case PortName:
		return "admin.port." + q.Subject + ".service." + zone
	case RFC2782Name:
		if q.Tags != "" {
			return "_" + q.Subject + "._" + q.Tags + ".service." + zone
		}
		return "_" + q.Subject + "._tcp.service." + zone
	case BrowseName:
		return "_" + q.Subject + "._tcp." + zone
	case InstanceName:
		return q.Instance + "._" + q.Subject + "._tcp." + zone
	case ListName, NameServersName, ZoneName, ParentName:
		return string(q.Kind) + "."
	case MeshName:
		return q.Subject + ".connect.consul."
	case QueryName:
		return []string{q.Subject, QueryID(q.Subject), "_" + q.Subject + "._tcp"}[q.Spelling] + ".query.consul."
	case AllName, NearestName:
		return when(q.Tags != "", q.Tags+".") + strings.Replace(string(q.Kind), "NAME", q.Subject, 1) + "."
	case NodeName:
		return q.Subject + ".node." + zone
	case AddressName:
		return hex.EncodeToString(netip.MustParseAddr(q.Subject).AsSlice()) + ".addr." + zone
	case ReverseName:
		return reverseName(netip.MustParseAddr(q.Subject))
	case OwnName:
		return q.Subject + ".consul."
	}
	return q.Subject + ".service." + zone
}

func reverseName(a netip.Addr) string {
	labels, zone := strings.Split(a.String(), "."), ".in-addr.arpa."
	if a.Is6() {
		labels, zone = strings.Split(hex.EncodeToString(a.AsSlice()), ""), ".ip6.arpa."
	}
	slices.Reverse(labels)
	return strings.Join(labels, ".") + zone
}

// NodeNames returns the names that nodes of a datacenter have ever had.
func (w *World) NodeNames(dc string) []string {
	names := map[string]bool{"nobody": true}
	for _, n := range w.nodes {
		for _, row := range n.row.possible(stale) {
			if n.datacenter == dc && row.Name != "" {
				names[row.Name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// Addresses returns those that nodes and instances have ever had.
func (w *World) Addresses() []string {
	addresses := map[string]bool{}
	for _, n := range w.nodes {
		for _, row := range n.row.possible(stale) {
			addresses[row.Address] = true
		}
		for _, i := range n.instances {
			for _, d := range i.definition.possible(stale) {
				if d != nil {
					addresses[d.Address] = true
				}
			}
		}
	}
	delete(addresses, "")
	return slices.Sorted(maps.Keys(addresses))
}
