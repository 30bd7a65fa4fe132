package catalog

// MetaSource is the instance meta key that names the source it was copied from, such as "docker" or "consul". Consul's
// integrations set it too, and its UI shows it.
const MetaSource = "external-source"

// Source returns the source that an instance was copied from. It is empty for one registered by file or HTTP.
func (i *Instance) Source() string { return i.Meta[MetaSource] }
