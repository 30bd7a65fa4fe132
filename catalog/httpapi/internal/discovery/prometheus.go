package discovery

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"net"
	"slices"
	"strconv"
	"strings"

	"muster/catalog"
	"muster/catalog/api"
	"muster/catalog/httpapi/convert"
	"muster/catalog/httpapi/filter"
	"muster/catalog/httpapi/internal/endpoint"
	"muster/catalog/state"
)

// targetGroup is the format of Prometheus' http_sd.
type targetGroup struct {
	Targets []string          `json:"targets"`
	Labels  map[string]string `json:"labels"`
}

// prometheusSD lists instances as Prometheus targets. The labels are those of consul_sd, so existing relabeling rules
// keep working. ?service and ?tag (both repeatable), ?node-meta, ?passing and ?filter narrow the list; ?filter sees the
// entries of health/service. It never blocks, because Prometheus polls.
//
// The route is stale by default. Otherwise a Prometheus that starts while the servers have no quorum would get no targets,
// and no alert would report the outage.
func (h *handlers) prometheusSD(r *endpoint.Request) (endpoint.Response, error) {
	rowFilter, err := filter.New(r.Query.Get("filter"), convert.SampleEntry)
	if err != nil {
		return endpoint.Response{}, err
	}
	passing, err := r.Flag("passing")
	if err != nil {
		return endpoint.Response{}, err
	}
	if _, err := r.ReadOptions(); err != nil {
		return endpoint.Response{}, err
	}
	r.Query.Del("index")
	names, tags, meta := r.Query["service"], r.Query["tag"], nodeMeta(r)
	return r.ReadList(func(snap *state.Snapshot) (endpoint.Result, error) {
		var instances []*catalog.Instance
		for i := range snap.Instances {
			if inServices(i, names) {
				instances = append(instances, i)
			}
		}

		entries := slices.DeleteFunc(snap.EntriesOf(instances), func(e catalog.Entry) bool { return !isSelected(e, tags, meta, passing) })
		entries, err := filterEntries(r, snap, entries, rowFilter)
		if err != nil {
			return endpoint.Result{}, err
		}

		groups := make([]lazyTarget, len(entries))
		repeats := catalog.NewRepeats(catalog.MaxRepeatedBytes)
		for n, e := range entries {
			if err := repeats.Add(e.Node, nil); err != nil {
				return endpoint.Result{}, err
			}
			groups[n] = lazyTarget(e)
		}
		return endpoint.Result{Value: groups, Index: state.QueryIndex{Index: snap.Index}}, nil
	})
}

// filterEntries returns the entries that match a filter, which may be nil. Only a filter needs all checks of the nodes.
func filterEntries(
	r *endpoint.Request, snap *state.Snapshot, entries []catalog.Entry, rowFilter *filter.Filter[*api.ServiceEntry],
) ([]catalog.Entry, error) {
	if rowFilter == nil {
		return entries, nil
	}

	entries, err := snap.WithAllChecks(entries, catalog.NewRepeats(catalog.MaxRepeatedBytes))
	if err != nil {
		return nil, err
	}

	var matching []catalog.Entry
	show := endpoint.ShareNodeChecks(r.ShowCheck)
	for _, e := range entries {
		kept, err := rowFilter.Only([]*api.ServiceEntry{convert.Entry(e, show)})
		if err != nil {
			return nil, err
		}
		if len(kept) > 0 {
			matching = append(matching, e)
		}
	}
	return matching, nil
}

// lazyTarget gets its labels only while it is encoded, because they include a copy of its node's metadata.
type lazyTarget catalog.Entry

// MarshalJSONTo implements [json.MarshalerTo].
func (t *lazyTarget) MarshalJSONTo(to *jsontext.Encoder) error {
	return json.MarshalEncode(to, target(catalog.Entry(*t)))
}

// inServices reports whether an instance belongs to one of the services. An empty list matches all.
func inServices(i *catalog.Instance, services []string) bool {
	return len(services) == 0 || slices.ContainsFunc(services, func(name string) bool { return catalog.EqualFold(name, i.Name) })
}

const metaLabel = "__meta_consul_"

func target(e catalog.Entry) targetGroup {
	i, n := e.Instance, e.Node
	address := i.Address
	if address == "" {
		address = n.Address
	}
	labels := map[string]string{
		metaLabel + "address":         n.Address,
		metaLabel + "dc":              n.Datacenter,
		metaLabel + "health":          string(e.Status()),
		metaLabel + "node":            n.Name,
		metaLabel + "service":         i.Name,
		metaLabel + "service_address": i.Address,
		metaLabel + "service_id":      i.ID,
		metaLabel + "service_port":    strconv.Itoa(i.Port),
		metaLabel + "tags":            "," + strings.Join(i.Tags, ",") + ",", // the outer commas let a pattern match ",TAG," at any position
	}
	for _, p := range i.Ports {
		labels[metaLabel+"service_port_"+strings.Map(labelRune, p.Name)] = strconv.Itoa(p.Port)
	}
	addLabels(labels, "metadata_", n.Meta)
	addLabels(labels, "tagged_address_", n.TaggedAddresses)
	addLabels(labels, "service_metadata_", i.Meta)
	return targetGroup{Targets: []string{net.JoinHostPort(address, strconv.Itoa(i.Port))}, Labels: labels}
}

// addLabels adds a label for each map entry. Characters that are invalid in a label name become "_".
func addLabels(labels map[string]string, kind string, from map[string]string) {
	for k, v := range from {
		labels[metaLabel+kind+strings.Map(labelRune, k)] = v
	}
}

func labelRune(r rune) rune {
	if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '_' {
		return r
	}
	return '_'
}
