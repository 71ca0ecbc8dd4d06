package storage

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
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

func TestRevokingAgentTokenEndsOnlyItsWaitingRequestsAndSeries(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	lead := ops.Person{ID: ops.PersonID{Team: "T1", User: "U0LEE"}, Name: "Lee"}
	token, err := s.CreateAgentToken(t.Context(), ops.Person{ID: ops.PersonID{Team: "T1", User: "U0ANA"}})
	if err != nil {
		t.Fatal(err)
	}
	if all, err := s.ListAllAgentTokens(t.Context()); err != nil || len(all) != 1 {
		t.Errorf("all tokens = %+v, %v, want one", all, err)
	}

	withToken := func(id string) func(*approval.Request) {
		return func(r *approval.Request) { r.IdempotencyKey = approval.NewAgentKey(id) }
	}
	asSeries := func(r *approval.Request) { r.Command = approval.SeriesCommand }
	pending := mustCreate(t, s, withToken(token.ID), onDatabase("a"))
	approved := mustCreate(t, s, withToken(token.ID), onDatabase("b"), withoutApprovals)
	running := mustCreate(t, s, withToken(token.ID), onDatabase("c"), withoutApprovals)
	series := mustCreate(t, s, withToken(token.ID), onDatabase("d"), withoutApprovals, asSeries)
	ofOtherToken := mustCreate(t, s, withToken("other1"), onDatabase("e"))
	mustUpdate(t, s, running.ID, claimBy(1), startRun)
	mustUpdate(t, s, series.ID, claimBy(1), startRun)

	if err := s.RevokeAnyAgentToken(t.Context(), lead, token.ID); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[approval.RequestID]approval.State{
		pending.ID: approval.Withdrawn, approved.ID: approval.Withdrawn, ofOtherToken.ID: approval.Pending,
		running.ID: approval.Running, series.ID: approval.Running,
	} {
		got := mustFind(t, s, id)
		if got.State != want || (got.Cancellation != nil) != (id == series.ID) {
			t.Errorf("request %s = %s with cancellation %+v, want %s, and only the series cancelled", id, got.State, got.Cancellation, want)
		}
	}
	if entry := lastEntry(t, s); entry.User != "U0LEE" || entry.Detail != "token "+token.ID+" of U0ANA" {
		t.Errorf("last audit entry = %+v, want that Lee revoked Ana's token", entry)
	}
}
