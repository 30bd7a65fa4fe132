package terminal

import "testing"

func TestGist(t *testing.T) {
	for _, tt := range []struct{ name, line, want string }{
		{
			"an HTTP status",
			`HTTP GET http://10.0.0.7:8080/health/ready: 503 Service Unavailable Output: {"db": "down"}`,
			"503 Service Unavailable at 10.0.0.7:8080",
		},
		{
			"a closed port",
			"TCP connect [fd00::7]:5432: dial tcp [fd00::7]:5432: connect: connection refused",
			"connection refused at [fd00::7]:5432",
		},
		{
			"an unknown name",
			"HTTP GET https://user:xxxxx@db?deep: dial tcp: lookup db on 10.0.0.2:53: no such host",
			"DNS lookup: no such host at db",
		},
		{
			"a certificate",
			"TCP+TLS connect db:443: tls: failed to verify certificate: x509: certificate signed by unknown authority",
			"certificate signed by unknown authority at db:443",
		},
		{
			"gRPC",
			`gRPC db:9090/ledger: Unavailable: connection error: desc = "transport: Error while dialing: ` +
				`dial tcp 10.0.0.9:9090: connect: connection refused"`,
			"connection refused at db:9090",
		},
		{"DNS", "DNS www.example.com. A at 10.0.0.2:53: no answer within 1s", "no answer within 1s at 10.0.0.2:53"},
		{"a script", "disk /var: 98 % full", "disk /var: 98 % full"},
	} {
		if got := Gist(tt.line); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
