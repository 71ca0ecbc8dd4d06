package databases_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestOnlyATypedCommandEndsThePurposeOfASession(t *testing.T) {
	t.Parallel()
	const fromButton = " started=2026-11-22T08:00:00.123456Z"
	for _, test := range []struct {
		purpose    postgres.Purpose
		line, want string
	}{
		{postgres.AdvisoryHolder, "terminate 4242 orders" + fromButton, "no button ends it"},
		{postgres.Listener, "terminate 4242 orders" + fromButton, "no button ends it"},
		{postgres.AdvisoryWaiter, "cancel 4242 orders" + fromButton, "no button ends it"},
		{postgres.AdvisoryHolder, "cancel 4242 orders" + fromButton, "The query stops with an error"},
		{postgres.AdvisoryHolder, "terminate 4242 orders", "Another worker can then take the lock"},
		{postgres.Listener, "terminate 4242 orders", `"purpose":"listener"`},
	} {
		sessions := &fakeSessions{backend: slowBackend()}
		sessions.backend.Purpose = test.purpose

		var got string
		if planned, err := parseSessionChange(t, sessions, test.line).Plan(t.Context()); err != nil {
			got = err.Error()
		} else {
			got = planned.View.Short.FormatText() + string(planned.Plan)
		}
		if !strings.Contains(got, test.want) {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
