package postgres_test

import (
	"log/slog"
	"testing"

	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/diagnose"
)

func TestDiagnoseSucceedsWithUnusualRolesSettingsAndEncodings(t *testing.T) {
	postgres.ForEachEnvironment(t, func(t *testing.T, run postgres.EnvironmentRun) {
		diagnosis := diagnose.New(run.Reader, slog.New(slog.DiscardHandler)).Diagnose(t.Context(), "orders")
		if diagnosis.Cause != nil {
			t.Errorf("cause = %v, steps = %+v, want no cause", diagnosis.Cause, diagnosis.Steps)
		}
	})
}
