package databases_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
)

func TestWaitingCardSaysWhyItKnowsLittleAboutTheBlocker(t *testing.T) {
	blocker := &apply.Blocker{SeenSince: time.Now(), DetailsErr: &ops.Error{Message: "shop has no free connections."}}
	blocker.PID = new(int32(42))

	const want = "dbbot could not read more about this session. shop has no free connections."
	got := databases.MigrationBlockerView(ops.Target{Database: "shop"}, blocker).Lead.String()
	if !strings.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}
