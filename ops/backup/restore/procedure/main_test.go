package procedure_test

import (
	"context"
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestMain(m *testing.M) {
	if task := os.Getenv(childTaskVariable); task != "" {
		runChildTask(task)
		return
	}
	restoretest.RunTests(m)
}

// These are short forms for the most frequent operations in tests.

func restoreInto(
	ctx context.Context, s restore.Source, t restore.Target, progress ops.Progress,
) (restore.Report, error) {
	return procedure.Restore(ctx, s, t, progress)
}

func restoreOver(
	ctx context.Context, s restore.Source, t restore.Target, progress ops.Progress,
) (restore.Report, error) {
	t.ReplacesLive = true
	return procedure.Restore(ctx, s, t, progress)
}

func previewRestoreOver(ctx context.Context, s restore.Source, t restore.Target) (restore.Preview, error) {
	t.ReplacesLive = true
	return procedure.PreviewRestore(ctx, s, t)
}
