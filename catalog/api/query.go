package api

// PreparedQuery is a prepared query. It is also the body that creates one.
type PreparedQuery struct {
	ID          string
	Name        string
	Session     string
	Token       string // the query runs with this token; <hidden> unless the caller manages tokens
	Template    QueryTemplate
	Service     ServiceQuery
	DNS         QueryDNS
	CreateIndex uint64
	ModifyIndex uint64
}

// QueryTemplate is empty unless the query is a template.
type QueryTemplate struct {
	Type            string // name_prefix_match
	Regexp          string
	RemoveEmptyTags bool
}

// ServiceQuery selects the instances of a prepared query.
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

// QueryFailover says where to look if the local datacenter has no healthy instance.
type QueryFailover struct {
	NearestN    int
	Datacenters []string
	Targets     []QueryTarget
}

// QueryTarget is one failover target.
type QueryTarget struct {
	Datacenter string
	Service    string `json:",omitempty"` // empty: the query's service
}

// QueryDNS holds the DNS settings of a prepared query.
type QueryDNS struct {
	TTL string // such as "10s"; empty: the agent's configuration applies
}

// QueryResult is the result of executing a prepared query.
type QueryResult struct {
	Service    string
	Nodes      []*ServiceEntry
	DNS        QueryDNS
	Datacenter string // where the instances were found
	Failovers  int    // the number of failover targets that were tried
}

// ExplainedQuery is a prepared query with its template rendered for a name.
type ExplainedQuery struct{ Query *PreparedQuery }
