package connect_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestOrphanedSessionIsFoundByItsNameBehindSupabasesPooler(t *testing.T) {
	t.Parallel()
	options := connect.Options{URL: ops.Secret(hosted.StartSupabase(t).OwnerURL()), DedicatedSession: true}
	inspector, err := connect.Open(t.Context(), options)
	testkit.FailOnError(t, err)
	defer connect.Close(inspector)

	for _, name := range []string{"dbbot migration 7/1f", "dbbot backup shop", "dbbot restore 3"} {
		options.Application = name
		orphan, err := connect.Open(t.Context(), options)
		testkit.FailOnError(t, err)
		defer connect.Close(orphan)

		ended, err := connect.EndOrphanedSessions(t.Context(), inspector, "application_name = $1", name)
		if err != nil || len(ended) != 1 {
			t.Errorf("%s: ended %v, %v, want one session", name, ended, err)
		}
	}
}
