package api

// PreparedQuery is a prepared query as Consul's clients see it, and the body to make one.
type PreparedQuery struct {
	ID          string
	Name        string
	Session     string
	Token       string // whose permissions it has; <hidden> to those who do not manage tokens
	Template    QueryTemplate
	Service     ServiceQuery
	DNS         QueryDNS
	CreateIndex uint64
	ModifyIndex uint64
}

// QueryTemplate is all empty for a query that is no template.
type QueryTemplate struct {
	Type            string // name_prefix_match
	Regexp          string
	RemoveEmptyTags bool
}

// ServiceQuery says which instances are wanted.
type ServiceQuery struct {
	Service        string
	Near           string
	Failover       QueryFailover
	IgnoreCheckIDs []string
	OnlyPassing    bool
	Tags           []string
	NodeMeta       map[string]string
	ServiceMeta    map[string]string
	Connect        bool // always false
}

// QueryFailover says where to look when there is no healthy instance at home.
type QueryFailover struct {
	NearestN    int
	Datacenters []string
	Targets     []QueryTarget
}

// QueryTarget is where to look next.
type QueryTarget struct {
	Datacenter string
	Service    string `json:",omitempty"` // empty: the query's own
}

// QueryDNS is how DNS answers for a query.
type QueryDNS struct {
	TTL string // such as "10s"; empty: as the agent is configured
}

// QueryResult is what a query has found.
type QueryResult struct {
	Service    string
	Nodes      []*ServiceEntry
	DNS        QueryDNS
	Datacenter string // in which it was found
	Failovers  int    // how many other places were asked
}

// ExplainedQuery is a template filled in for a name, or a query as it is.
type ExplainedQuery struct{ Query *PreparedQuery }
