package state

import (
	"strings"

	"muster/catalog"
	"muster/catalog/internal/rowjson"
)

// This file says what each row costs its account. All servers must refuse the same commands, so a change to these sizes
// needs a new level. A later field may simply be added, because the state drops it until the level that knows it.
//
// An instance pays in advance for everything that it can gain without growing by its own choice: maintenance, a hold,
// the tags of its rules, and the results of observers. Its status costs nothing. So a full room never makes DNS wrong.
const (
	// rowBytes is what an instance or a check takes besides its texts.
	rowBytes = 256
	// itemBytes is what an element of a list or a map takes besides its texts.
	itemBytes = 8
	// prepaidChecks counts the checks of maintenance and of a hold, and prepaidTextBytes is for the name and type of each.
	prepaidChecks    = 2
	prepaidTextBytes = 128
	// observerBytes is for the result of one observer.
	observerBytes = 1024
	// ruleBytes is for the state of a tag rule, and epochBytes for the holder that a rule with single_primary names.
	ruleBytes  = 128
	epochBytes = 2048
)

// usage is a number of bytes in each of the two parts of an account.
type usage struct {
	rows int64 // refused beyond the room
	// outputs counts the long outputs of checks and the long reasons for maintenance. They are cut instead of refused,
	// and they are counted apart so that they never keep an instance out.
	outputs int64
}

func (u usage) plus(o usage) usage { return usage{u.rows + o.rows, u.outputs + o.outputs} }

func (u usage) negated() usage { return usage{-u.rows, -u.outputs} }

// owner is an instance or a node, as far as the cost of its checks depends on it.
type owner struct {
	account accountName
	// repeated is what each check stores of its instance: the ID, the name and all tags that the instance may get.
	repeated int
}

// ownerOf returns an instance as an owner, or the node if the instance is nil.
func ownerOf(node string, i *catalog.Instance) owner {
	if i == nil {
		return owner{account: accountOfNode(node)}
	}

	repeated := textBytes(i.ID, i.Name) + listBytes(i.FixedTags())
	for _, rule := range i.TagRules {
		repeated += itemBytes + textBytes(rule.Tag)
	}
	return owner{account: accountOfService(i.Name), repeated: repeated}
}

// usageOfInstance returns the cost of an instance without the checks that it has registered.
func (o owner) usageOfInstance(i *catalog.Instance) usage {
	size := (1+prepaidChecks)*(rowBytes+o.repeated) + textBytes(i.Address)

	for key, value := range i.Meta {
		size += itemBytes + textBytes(key, value)
	}
	for tag, tagged := range i.TaggedAddresses {
		size += 4*itemBytes + textBytes(tag, tagged.Address)
	}
	for _, port := range i.Ports {
		size += 4*itemBytes + textBytes(port.Name)
	}
	for _, rule := range i.TagRules {
		size += ruleBytes + textBytes(rule.Lock)
		if rule.SinglePrimary {
			size += epochBytes
		}
	}

	if i.DNS != nil {
		size += listBytes(i.DNS.ALPN)
	}
	if i.Locality != nil {
		size += textBytes(i.Locality.Region, i.Locality.Zone)
	}
	if i.Guard != nil {
		size += wordBytes(string(i.Guard.WhenAllCritical))
	}
	if m := i.Mesh; m != nil {
		size += textBytes(m.Kind, m.SocketPath) + jsonBytes(&catalog.Instance{Mesh: m}, rowjson.WriteInstance)
	}
	return usage{rows: int64(size)}
}

// usageOfCheck returns the cost of one of the owner's checks.
func (o owner) usageOfCheck(c *catalog.Check) usage {
	size := textBytes(c.Name, c.Type, c.Interval, c.Timeout)
	outputs := outputBytes(c.Output)

	if isPrepaid(c) {
		size = max(size-prepaidTextBytes, 0)
		outputs += outputBytes(c.Notes)
	} else {
		size += rowBytes + o.repeated + textBytes(c.ID, c.Notes)
	}

	if c.Definition != nil {
		def := *c.Definition
		def.Status = "" // an agent registers the current status as the initial one
		size += wordBytes(string(c.Definition.Status))
		size += jsonBytes(&catalog.Check{Definition: &def}, rowjson.WriteCheck)
		size += observerBytes * min(max(def.Observers, 1), catalog.MaxObservers)
	}
	return usage{rows: int64(size), outputs: outputs}
}

// isPrepaid reports whether a check is one of the two that each instance and each node can always get.
func isPrepaid(c *catalog.Check) bool {
	if c.ServiceID == "" {
		return c.ID == catalog.SerfHealth || c.ID == catalog.NodeMaintenance
	}

	instance, isMaintenance := strings.CutPrefix(c.ID, catalog.ServiceMaintenancePrefix)
	return isMaintenance && (instance == c.ServiceID || c.Origin() == catalog.FromHold)
}

// outputBytes returns the cost of a text that can be cut.
func outputBytes(text string) int64 {
	return int64(max(catalog.TextBytes(text)-catalog.FreeTextBytes, 0))
}

func textBytes(texts ...string) (size int) {
	for _, text := range texts {
		size += catalog.TextBytes(text)
	}
	return size
}

// wordBytes returns the cost of a field whose valid values are a few short words. Those are free, because the field
// may change with an instance's health.
func wordBytes(word string) int {
	const longest = 32
	return max(catalog.TextBytes(word)-longest, 0)
}

// listBytes also counts the empty elements of a list.
func listBytes(list []string) int { return itemBytes*len(list) + textBytes(list...) }

// jsonBytes returns the length of a row as JSON. That form never changes, because digests depend on it.
func jsonBytes[T any](row *T, write func(*rowjson.Writer, *T)) int {
	var w rowjson.Writer
	w.Begin()
	write(&w, row)
	return len(w.Data)
}
