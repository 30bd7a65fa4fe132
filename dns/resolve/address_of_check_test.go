package resolve

import (
	"net"
	"strings"
	"testing"

	"muster/catalog"
)

// A check with only a path finds its address without this package. Both must choose the same one.
func TestAPathIsProbedAtTheAddressOfTheAnswer(t *testing.T) {
	check := &catalog.CheckDefinition{HTTP: "/"}
	var services []catalog.ServiceDefinition
	for _, address := range []string{"", "10.0.0.2", "::ffff:10.0.0.2", "fd00::2", "db.example.com", "grpc://db:1", "10.0.0.256"} {
		for _, v4 := range []string{"", "10.0.0.3", "fd00::3", "other.example.com"} {
			for _, v6 := range []string{"", "fd00::4", "10.0.0.4"} {
				tagged := map[string]catalog.ServiceAddress{lanIPv4: {Address: v4}, lanIPv6: {Address: v6}}
				services = append(services, catalog.ServiceDefinition{Name: "web", Address: address, TaggedAddresses: tagged, Port: 80})
			}
		}
	}

	for _, node := range []*catalog.Node{
		{Address: "10.0.0.1"},
		{Address: "fd00::1", TaggedAddresses: map[string]string{lanIPv4: "10.0.0.1"}},
	} {
		for _, service := range services {
			service = service.Normalize()
			answer := instanceAddresses(&catalog.Entry{Node: node, Instance: service.Instance()}, "web.service.consul.")

			refused := len(service.ValidateCheck(check)) > 0
			if refused != answer.none() {
				t.Errorf("%s with %v: the path is refused: %t, but DNS has %+v", service.Address, service.TaggedAddresses, refused, answer)
			}
			if refused {
				continue
			}

			host := strings.TrimSuffix(answer.host, ".")
			if answer.primary.IsValid() {
				host = answer.primary.String()
			}
			if got := service.URLOf("/", node); got != "http://"+net.JoinHostPort(host, "80")+"/" {
				t.Errorf("%s with %v: the check probes %s, but DNS hands out %s", service.Address, service.TaggedAddresses, got, host)
			}
		}
	}
}
