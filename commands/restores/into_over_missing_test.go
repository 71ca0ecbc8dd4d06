package restores_test

import (
	"context"
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// droppedDatabase is a server that has lost the live database.
type droppedDatabase struct {
	*fakeRestores
	name string
}

func (d droppedDatabase) PreviewRestore(
	ctx context.Context, database string, id backup.ID, to service.Destination,
) (restore.Preview, error) {
	if !to.ReplacesLive {
		return d.fakeRestores.PreviewRestore(ctx, database, id, to)
	}

	missing := &service.MissingDatabaseError{Name: d.name}
	return restore.Preview{}, &ops.Error{Message: "It is gone.", Hint: "Create it.", Cause: missing}
}

func TestReplacingDroppedDatabaseLeadsToRestoreUnderItsName(t *testing.T) {
	for about, test := range map[string]struct{ name, restoreServer, want string }{
		"its own server":     {"shop", "7291", "/db restore orders-20261123-030000-7f3a into shop orders"},
		"another server":     {"shop", "spare", "Create it."},
		"a name in capitals": {"Shop", "7291", "Create it."},
	} {
		restores, tools := restoreTools(NightlyBackups())
		restores.preview.SystemID = test.restoreServer
		tools.Restores = droppedDatabase{restores, test.name}

		got := PlanAsText(t, tools, "restore latest over orders")
		if !strings.HasPrefix(got, "refused: It is gone.") || !strings.HasSuffix(got, test.want) {
			t.Errorf("%s: got %q, want a refusal with %q", about, got, test.want)
		}
	}
}
