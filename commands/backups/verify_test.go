package backups_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestBackupVerifyReportsGoodDamagedAndUnverifiedBackups(t *testing.T) {
	f, tools := backupTakerTools(NightlyBackups())
	ExpectGolden(t, "backup_verify_plan.golden", PlanAsText(t, tools, "backup verify orders-20261119"))
	output, err := RunAsText(t, tools, "backup verify orders-20261119")
	if err != nil || f.calls[0] != "verify orders-20261119-030000-7f3a: restored" {
		t.Errorf("calls = %q, %v, want a verification by restoring", f.calls, err)
	}
	ExpectGolden(t, "backup_verify_ran.golden", output)

	f, tools = backupTakerTools(NightlyBackups())
	f.verifyProblems = []string{"The archive ends early."}
	output, err = RunAsText(t, tools, "backup verify latest orders")
	if err == nil {
		t.Error("got no error, want one for a damaged backup")
	}
	ExpectGolden(t, "backup_verify_bad.golden", output)

	f, tools = backupTakerTools(NightlyBackups())
	tools.Databases["orders"].Backups.HasKey = false
	output = PlanAsText(t, tools, "backup verify orders")
	if !strings.Contains(output, "can only compare its checksum") || !strings.Contains(output, `"how":"checksum"`) {
		t.Errorf("plan without a key = %s, want verification by checksum", output)
	}
	f.verifyErr = &ops.Error{Message: "The server for scratch databases does not answer."}
	output, err = RunAsText(t, tools, "backup verify orders")
	if err == nil || !strings.Contains(output,
		"Not verified\n\nThe scratch database is dropped, and orders-20261123-030000-7f3a is unchanged.") {
		t.Errorf("verification error: got %s, %v, want Not verified and an error", output, err)
	}
}

func TestOrphanedBackupVerificationIsDoneIfResultIsNewerThanStart(t *testing.T) {
	at := VerificationDaysAgo(0).At
	for what, tt := range map[string]struct {
		started approval.Request
		want    command.ChangeOutcome
	}{
		"verified after the start":  {approval.Request{StartedAt: at.Add(-1)}, command.ChangeDone},
		"verified before the start": {approval.Request{StartedAt: at.Add(1)}, command.ChangeNotDone},
	} {
		_, tools := backupTakerTools(NightlyBackups())
		change := ParseChange(t, tools, "backup verify latest orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), tt.started, planned.Plan); outcome != tt.want || err != nil {
			t.Errorf("%s: outcome = %s, %v, want %s", what, outcome, err, tt.want)
		}
	}
}
