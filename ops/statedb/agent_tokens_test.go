package statedb

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestAgentTokenIsValidUntilRevokedOrExpired(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	owner := ops.Person{ID: ops.PersonID{Team: "T1", User: "U0ANA"}, Name: "Ana"}
	other := ops.Person{ID: ops.PersonID{Team: "T1", User: "U0LEE"}, Name: "Lee"}
	token, err := s.CreateAgentToken(t.Context(), owner)
	if err != nil || token.Owner != owner.ID || token.ExpiresAt.Sub(token.CreatedAt) != ops.AgentTokenTTL {
		t.Fatalf("new token = %+v, %v; want Ana's, with the default lifetime", token, err)
	}
	if ops.Redact("x "+token.Secret.Reveal()) != "x ***" {
		t.Error("Redact left the token visible, want ***")
	}
	lookUp := func(secret string) error {
		found, err := s.FindAgentToken(t.Context(), ops.Secret(secret))
		if err == nil && (found.ID != token.ID || found.Owner != owner.ID) {
			t.Errorf("found %+v, want Ana's token %s", found, token.ID)
		}
		return err
	}
	secret := token.Secret.Reveal()
	if err := lookUp(secret); err != nil {
		t.Error(err)
	}
	for _, wrong := range []string{"", "x", secret + "x", secret[:len(secret)-1], strings.ToLower(secret), token.ID, "dbbot_agent_" + token.ID + "_"} {
		if err := lookUp(wrong); !errors.Is(err, approval.ErrNotFound) {
			t.Errorf("lookup of %q: error = %v, want ErrNotFound", wrong, err)
		}
	}
	listed, err := s.ListAgentTokens(t.Context(), owner.ID)
	if err != nil || len(listed) != 1 || listed[0].UsedAt.IsZero() || listed[0].Secret != "" {
		t.Errorf("tokens = %+v, %v; want one used token without its secret", listed, err)
	}
	if err := s.RevokeAgentToken(t.Context(), other, token.ID); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("revocation by another person: error = %v, want ErrNotFound", err)
	}
	if err := s.RevokeAgentToken(t.Context(), owner, token.ID); err != nil {
		t.Error(err)
	}
	if err := lookUp(secret); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("revoked token: error = %v, want ErrNotFound", err)
	}
	entries, err := s.ListAuditEntries(t.Context(), audit.Filter{Actor: owner.ID})
	if err != nil || len(entries) != 2 || entries[0].Event != audit.AgentTokenRevoked ||
		entries[1].Event != audit.AgentTokenCreated || !strings.Contains(entries[1].Detail, token.ID) {
		t.Errorf("audit = %+v, %v; want the revocation and the creation", entries, err)
	}

	for range maxAgentTokens {
		if token, err = s.CreateAgentToken(t.Context(), owner); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.CreateAgentToken(t.Context(), owner); ops.ExplainError(err, "").Hint == "" || err == nil {
		t.Errorf("token over the limit: error = %v, want a refusal with a hint", err)
	}
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.agent_tokens SET expires = now()")
	if err := lookUp(token.Secret.Reveal()); !errors.Is(err, approval.ErrNotFound) {
		t.Errorf("expired token: error = %v, want ErrNotFound", err)
	}
	if _, err := s.CreateAgentToken(t.Context(), owner); err != nil {
		t.Errorf("error = %v, want expired tokens not to count towards the limit", err)
	}
}
