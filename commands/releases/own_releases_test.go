package releases

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestOwnReleasesAreKnownFromRecords(t *testing.T) {
	app := command.App{Name: "web"}
	tools := Tools{TaskRecords: &tasktest.MemoryStore{}}
	testkit.FailOnError(t, tools.recordOwnRelease(t.Context(), app, "dpl_13"))

	for deployment, want := range map[string]bool{"dpl_13": true, "dpl_1": false, "dpl_14": false} {
		if got, err := tools.hasReleased(t.Context(), deployment); err != nil || got != want {
			t.Errorf("%s: released by dbbot = %t, %v, want %t", deployment, got, err, want)
		}
	}
}
