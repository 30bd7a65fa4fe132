package adoption

import (
	"fmt"
	"testing"

	"muster/cmd/internal/config"
	"muster/cmd/internal/migration/consuldata"
)

func TestEnrolledHostKeepsItsOwnToken(t *testing.T) {
	cfg := config.DefaultConfig()
	cfg.ACL.Enabled, cfg.ACL.EnableTokenPersistence, cfg.Enrolment.Renew = true, true, true
	got, loss := tokensToAdopt(&cfg, &consuldata.Agent{Tokens: map[string]string{"agent": "a", "config_file_service_registration": "b", "default": "c"}})
	if fmt.Sprint(got) != "map[default:c]" || loss != "" {
		t.Errorf("adopts %v, loses %q", got, loss)
	}
}
