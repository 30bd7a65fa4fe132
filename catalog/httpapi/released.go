package httpapi

import "muster/catalog/api"

// Earlier releases declared the API's JSON types in this package, and programs that use package client still name them
// here. Keep these aliases; new code uses package api. TestReleasedAPI in package client checks them.
type (
	AgentConfig           = api.AgentConfig
	AgentGauge            = api.AgentGauge
	AgentHealth           = api.AgentHealth
	AgentHost             = api.AgentHost
	AgentMember           = api.AgentMember
	AgentMetrics          = api.AgentMetrics
	AgentSamples          = api.AgentSamples
	AgentSelf             = api.AgentSelf
	AgentService          = api.AgentService
	AgentSource           = api.AgentSource
	AgentVersion          = api.AgentVersion
	AutopilotConfig       = api.AutopilotConfig
	AutopilotHealth       = api.AutopilotHealth
	AutopilotServer       = api.AutopilotServer
	AutopilotServerHealth = api.AutopilotServerHealth
	AutopilotState        = api.AutopilotState
	Brake                 = api.Brake
	CARoot                = api.CARoot
	CARoots               = api.CARoots
	CatalogChange         = api.CatalogChange
	CatalogService        = api.CatalogService
	CheckDefinition       = api.CheckDefinition
	CheckObserver         = api.CheckObserver
	CheckStanding         = api.CheckStanding
	CheckTransition       = api.CheckTransition
	Connect               = api.Connect
	CoordinateDatacenter  = api.CoordinateDatacenter
	CoordinateEntry       = api.CoordinateEntry
	DNSKey                = api.DNSKey
	DNSRecord             = api.DNSRecord
	DNSSEC                = api.DNSSEC
	DNSSECAnchor          = api.DNSSECAnchor
	DNSSECKey             = api.DNSSECKey
	DNSSECZone            = api.DNSSECZone
	Datacenter            = api.Datacenter
	DatacenterUsage       = api.DatacenterUsage
	Drained               = api.Drained
	Event                 = api.Event
	ExplainedAgent        = api.ExplainedAgent
	ExplainedCheck        = api.ExplainedCheck
	ExplainedInstance     = api.ExplainedInstance
	ExplainedMessage      = api.ExplainedMessage
	ExplainedName         = api.ExplainedName
	ExplainedQuery        = api.ExplainedQuery
	ExplainedTTL          = api.ExplainedTTL
	Explanation           = api.Explanation
	GoneRow               = api.GoneRow
	HealthCheck           = api.HealthCheck
	Keyring               = api.Keyring
	MemberStatus          = api.MemberStatus
	Node                  = api.Node
	NodeInfo              = api.NodeInfo
	NodeService           = api.NodeService
	NodeServiceList       = api.NodeServiceList
	NodeServices          = api.NodeServices
	ObservedCheck         = api.ObservedCheck
	OtherDatacenter       = api.OtherDatacenter
	OtherServer           = api.OtherServer
	Pair                  = api.Pair
	PreparedQuery         = api.PreparedQuery
	Proxy                 = api.Proxy
	QueryDNS              = api.QueryDNS
	QueryFailover         = api.QueryFailover
	QueryResult           = api.QueryResult
	QueryTarget           = api.QueryTarget
	QueryTemplate         = api.QueryTemplate
	RaftConfiguration     = api.RaftConfiguration
	RaftPeer              = api.RaftPeer
	RaftTransfer          = api.RaftTransfer
	ServiceAddress        = api.ServiceAddress
	ServiceCheck          = api.ServiceCheck
	ServiceDNS            = api.ServiceDNS
	ServiceEntry          = api.ServiceEntry
	ServiceGuard          = api.ServiceGuard
	ServiceQuery          = api.ServiceQuery
	Session               = api.Session
	StreamedService       = api.StreamedService
	Usage                 = api.Usage
	Weights               = api.Weights
)

// The constants that go with those types.
const (
	MemberNone     = api.MemberNone
	MemberAlive    = api.MemberAlive
	MemberLeaving  = api.MemberLeaving
	MemberLeft     = api.MemberLeft
	MemberFailed   = api.MemberFailed
	TagVersion     = api.TagVersion
	TagEncryption  = api.TagEncryption
	TagACL         = api.TagACL
	TagMismatch    = api.TagMismatch
	EventHeartbeat = api.EventHeartbeat
	RestoreTimeout = api.RestoreTimeout
)
