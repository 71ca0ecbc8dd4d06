package releases

import (
	"context"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

type storedAudit []audit.Entry

func (s storedAudit) ListAuditEntries(context.Context, audit.Filter) ([]audit.Entry, error) {
	return s, nil
}

func TestOwnReleasesAreKnownFromRecordsAndFromOlderVersions(t *testing.T) {
	app := command.App{Name: "web"}
	tools := Tools{
		TaskRecords: &tasktest.MemoryStore{},
		Audit:       storedAudit{{Event: audit.DeploymentReleased, Detail: "web, dpl_12, c0ffee1"}},
	}
	testkit.FailOnError(t, tools.recordOwnRelease(t.Context(), app, "dpl_13"))

	for deployment, want := range map[string]bool{"dpl_13": true, "dpl_12": true, "dpl_1": false, "dpl_14": false} {
		if got, err := tools.hasReleased(t.Context(), app, deployment); err != nil || got != want {
			t.Errorf("%s: released by dbbot = %t, %v, want %t", deployment, got, err, want)
		}
	}
}
