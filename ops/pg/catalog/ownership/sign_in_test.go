package ownership_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

func TestSignInTablesAreToldFromOtherSessions(t *testing.T) {
	for table, want := range map[string]bool{
		"Session id sessionToken userId expires":       true,
		"session sid sess expire":                      true,
		"sessions id user_id ip_address user_agent":    true,
		"sessions id user_id created_at":               true,
		"django_session session_key session_data":      true,
		"VerificationToken identifier token":           true,
		"verification id identifier value expiresAt":   true,
		"password_reset_tokens email token":            true,
		"sessions id title speaker_id starts_at":       false,
		"sessions id user_id prompt total_tokens":      false,
		"checkout_sessions id amount expires_at":       false,
		"verifications id user_id passport_number":     false,
		"tokens id symbol price":                       false,
		"Account id userId refresh_token access_token": false,
	} {
		names := strings.Fields(table)
		if got := ownership.IsSignInTable(names[0], names[1:]); got != want {
			t.Errorf("%s: got %t, want %t", table, got, want)
		}
	}
}
