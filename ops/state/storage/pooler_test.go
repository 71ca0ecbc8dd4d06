package storage

import (
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// A pooler that shares sessions between clients is refused with an explanation, because locks and notifications would
// belong to other clients.
func TestStateStoreRejectsTransactionPooler(t *testing.T) {
	t.Parallel()
	databaseURL := clustertest.NewDatabase(t)
	through := ops.Secret(clustertest.StartPgBouncer(t, databaseURL, "transaction"))
	for range 2 { // the second attempt gets the session that the first one has used
		_, err := Open(t.Context(), Options{URL: through, AuditKey: newAuditKey(t)})
		expectErrorMessage(t, err, "dbbot's own database is behind a connection pooler.")
	}
	var made bool
	if err := clustertest.Connect(t, databaseURL).QueryRow(t.Context(), "SELECT to_regnamespace('dbbot') IS NOT NULL").Scan(&made); err != nil || made {
		t.Errorf("schema exists = %v, %v; want no schema", made, err)
	}
}

// A proxy that gives each client a session of its own works, even if it reports another pid.
func TestStateStoreAcceptsSessionPoolerAndManagedProxy(t *testing.T) {
	for name, way := range map[string]func(string) string{
		"a session pooler": func(past string) string { return clustertest.StartPgBouncer(t, past, "session") },
		"a managed proxy":  func(past string) string { return clustertest.StartManagedProxy(t, past) },
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, way(newStateDatabase(t)))
			r := mustCreate(t, s)
			if got, err := s.FindRequest(t.Context(), r.ID); err != nil || got.State != approval.Pending {
				t.Errorf("request = %+v, %v; want it pending", got, err)
			}
		})
	}
}
