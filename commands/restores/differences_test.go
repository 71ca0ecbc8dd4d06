package restores_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

func TestRestoreWithDifferencesWarnsAndShowsRepairWithoutSecrets(t *testing.T) {
	restores, tools := restoreTools(NightlyBackups())
	restores.differences = []backup.IncompleteObject{
		{Object: "the database's setting app.api_secret", State: "not set", RepairSQL: `ALTER DATABASE "shop" SET "app"."api_secret" TO 'hunter2';`},
		{Object: "the database's setting TimeZone", State: "not set", RepairSQL: `ALTER DATABASE "shop" SET "TimeZone" TO 'Asia/Tokyo';`},
	}
	change := ParseChange(t, tools, "restore latest over orders")
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	result, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if err != nil {
		t.Fatal(err)
	}

	for _, view := range []answer.View{result, *result.Short} {
		text := view.FormatText()
		if view.Severity != ops.Warning || !strings.Contains(text, "'Asia/Tokyo'") || strings.Contains(text, "hunter2") {
			t.Errorf("got\n%s\nwant a warning with the time zone, and without the secret", text)
		}
	}
}
