package enroll

import (
	"encoding/json"
	"testing"

	"muster/catalog"
)

func TestCauseOfARefusedRenewal(t *testing.T) {
	for _, c := range []struct {
		name  string
		reply string
		want  cause
	}{
		{"a cause needs no known text", `{"Code": "denied", "Error": "new words", "Cause": "revoked"}`, causeRevoked},
		{"a cause overrules the text", `{"Code": "denied", "Error": "the CA is revoked", "Cause": "unknown"}`, causeUnknown},
		{"only a denial has a cause", `{"Code": "unavailable", "Error": "the server s1 is revoked"}`, ""},
	} {
		var r reply
		if err := json.Unmarshal([]byte(c.reply), &r); err != nil {
			t.Fatal(err)
		}

		err := refusalIn(r, request{Renew: true})
		if causeOf(err) != c.want || catalog.CodeOf(err) != r.Code || err.Error() != r.Error {
			t.Errorf("%s: got %q with the cause %q and the code %q, want %q", c.name, err, causeOf(err), catalog.CodeOf(err), c.want)
		}
	}
}
