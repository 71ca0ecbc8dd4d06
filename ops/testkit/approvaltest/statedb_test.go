package approvaltest

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// queueTableSQL replaces the queue of jobs. It has the work in the order in which the store queued it.
const queueTableSQL = "CREATE TABLE public.dbbot_work (n bigint GENERATED ALWAYS AS IDENTITY, kind text, id bigint, at timestamptz)"

var stateTemplate = clustertest.Template{Fill: func(t testing.TB, databaseURL string) {
	clustertest.Exec(t, databaseURL, queueTableSQL)
	openStore(t, databaseURL).Close()
}}

// TestStateDatabaseMeetsApprovalStoreContract tests dbbot's own tables with the contract. Two processes share the database.
func TestStateDatabaseMeetsApprovalStoreContract(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	runContract(t, func(t *testing.T) Fixture {
		databaseURL := stateTemplate.NewDatabase(t)
		db, err := pgxpool.New(t.Context(), databaseURL)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(db.Close)
		s, peer := openStore(t, databaseURL), openStore(t, databaseURL)
		t.Cleanup(s.Close)
		t.Cleanup(peer.Close)
		return Fixture{
			Store: s, Peer: peer,
			Now: func() (now time.Time) {
				if err := db.QueryRow(t.Context(), "SELECT clock_timestamp()").Scan(&now); err != nil {
					t.Fatal(err)
				}
				return now
			},
			Token: func(t testing.TB, id approval.RequestID, at ButtonLocation) string { return bindToken(t, s, id, at) },
			Work: func(t testing.TB) []approval.Work { // without the messages, which the store adds itself
				rows, err := db.Query(t.Context(),
					"WITH w AS (DELETE FROM public.dbbot_work RETURNING *) SELECT kind, id FROM w WHERE kind <> 'deliver' ORDER BY n")
				if err != nil {
					t.Fatal(err)
				}
				work, err := pgx.CollectRows(rows, pgx.RowToStructByPos[approval.Work])
				if err != nil {
					t.Fatal(err)
				}
				return work
			},
			Refused: func(t testing.TB) (codes []string) {
				for _, e := range readAudit(t, s) {
					switch e.Event {
					case audit.ClickRefused, audit.ClickExpired, audit.ClickUnknown:
						_, code, _ := strings.Cut(e.Detail, ": ")
						codes = append(codes, code)
					}
				}
				return codes
			},
			Events: func(t testing.TB, id approval.RequestID) (events []approval.Event) {
				for _, e := range readAudit(t, s) {
					if e.RequestID == int64(id) && !strings.HasPrefix(e.Event, "click ") {
						events = append(events, approval.Event(e.Event))
					}
				}
				return events
			},
		}
	})
}

func openStore(t testing.TB, databaseURL string) *storage.Store {
	t.Helper()
	s, err := storage.Open(t.Context(), storage.Options{
		URL: ops.Secret(databaseURL), AuditKey: auditKey(t), Version: "test", PolicyDigest: "p1",
		QueueWork: func(last *pgx.Batch, work []approval.Work) {
			for _, w := range work {
				last.Queue("INSERT INTO public.dbbot_work (kind, id) VALUES ($1, $2)", w.Kind, w.ID)
			}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func auditKey(t testing.TB) audit.Key {
	t.Helper()
	key, err := audit.NewKey("0123456789abcdef0123456789abcdef0123456789abcdef")
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// bindToken creates a button token like the bot does: with a posted card, or with the tokens of a home tab.
func bindToken(t testing.TB, s *storage.Store, id approval.RequestID, at ButtonLocation) string {
	t.Helper()
	if at.Home != (ops.PersonID{}) {
		tokens, err := s.EnsureHomeButtonTokens(t.Context(), at.Home, []approval.RequestID{id})
		if err != nil {
			t.Fatal(err)
		}
		return tokens[id]
	}
	card, err := s.FindCard(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	card.Channel, card.Timestamp = at.Channel, at.Message
	if _, err := s.RecordDelivery(t.Context(), card, card.WantedVersion); err != nil {
		t.Fatal(err)
	}
	return card.ButtonToken
}

// readAudit returns all entries of the audit record, whose chain must verify.
func readAudit(t testing.TB, s *storage.Store) (entries []audit.Entry) {
	t.Helper()
	report, err := audit.Verify(s.ReadAuditChain(t.Context(), 1), 1, auditKey(t), nil)
	if err != nil || report.Fault != nil || report.UncertaintyReason != "" && report.EntryCount > 0 {
		t.Fatalf("report = %+v, %v; want an intact audit chain", report, err)
	}
	for e, err := range s.ReadAuditChain(t.Context(), 1) {
		if err != nil {
			t.Fatal(err)
		}
		entries = append(entries, e)
	}
	return entries
}
