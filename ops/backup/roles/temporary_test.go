package roles

import "testing"

func TestScriptFromDuringARestoreRestoresNoTemporaryMembership(t *testing.T) {
	roles := parseScript(`CREATE ROLE admin; CREATE ROLE dbbot_membership_abc; CREATE ROLE shop;
		GRANT shop TO dbbot_membership_abc GRANTED BY admin; GRANT dbbot_membership_abc TO admin;`)

	if len(roles) != 2 {
		t.Fatalf("roles = %+v, want admin and shop", roles)
	}
	if len(roles[0].statements) > 0 {
		t.Errorf("statements of admin = %q, want none", roles[0].statements)
	}
}
