package config

import "testing"

func TestRedactJoin(t *testing.T) {
	for text, want := range map[string]string{
		"10.0.0.1:8301": "10.0.0.1:8301",
		`provider=aws region=eu tag_key=role tag_value=muster access_key_id=AKIA secret_access_key="a b" x=1`: `provider=aws region=eu tag_key=role tag_value=muster access_key_id=(hidden) secret_access_key=(hidden) x=1`,
		"provider=os user_name=me password=p auth_url=https://x":                                              "provider=os user_name=me password=(hidden) auth_url=https://x",
		"provider=digitalocean api_token=t region=ams3":                                                       "provider=digitalocean api_token=(hidden) region=ams3",
	} {
		if got := RedactJoin(text); got != want {
			t.Errorf("%s is shown as %s", text, got)
		}
	}
}
