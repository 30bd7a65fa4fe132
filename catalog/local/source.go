package local

// Origins of a service, as the API reports them.
const (
	SourceFile = "file"
	SourceHTTP = "http"
)

// Source returns SourceFile or SourceHTTP. It returns "" for an unknown service, and for a copy whose meta names its
// source.
func (s *Store) Source(serviceID string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.table.services[serviceID]
	switch {
	case v == nil, s.instances[serviceID].Source() != "":
		return ""
	case v.from == fromConfig:
		return SourceFile
	}
	return SourceHTTP
}
