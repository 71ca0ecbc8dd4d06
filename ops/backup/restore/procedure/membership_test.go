package procedure_test

import (
	"context"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/procedure"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

const adminRoleSQL = "CREATE ROLE admin LOGIN CREATEDB CREATEROLE PASSWORD 'stone' IN ROLE pg_signal_backend"

// managedServer has the database shop of the role shop_owner. The role admin has created that role, and is no member.
type managedServer struct {
	super, admin, owner string // URLs
	source              restore.Source
}

func newManagedServer(t *testing.T) managedServer {
	t.Helper()
	testkit.SkipIfShort(t)
	t.Parallel()

	server := managedServer{super: clustertest.Start(t, nil).URL("postgres")}
	clustertest.Exec(t, server.super, adminRoleSQL)
	server.admin = clustertest.URLForRole(t, server.super, "admin", "stone")
	clustertest.Exec(t, server.admin, "CREATE ROLE shop_owner LOGIN PASSWORD 'stone'", "CREATE ROLE web")
	clustertest.Exec(t, server.super, "CREATE DATABASE shop OWNER shop_owner")

	server.owner = clustertest.URLForRole(t, URLForDatabase(t, server.super, "shop"), "shop_owner", "stone")
	clustertest.Exec(t, server.owner, ShopSQL, "ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO web")
	server.source = TakeBackup(t, URLForDatabase(t, server.super, "shop"), BackupFormat{})
	return server
}

// readMemberships returns all memberships of a server, with their options and grantors.
func readMemberships(t *testing.T, url string) string {
	t.Helper()
	return QueryText(t, url, `SELECT string_agg(concat(roleid::regrole, ' ', member::regrole, ' ', to_jsonb(m)), E'\n'
		ORDER BY roleid, member, grantor) FROM pg_auth_members m`)
}

func expectMemberships(t *testing.T, url, want string) {
	t.Helper()
	if got := readMemberships(t, url); got != want {
		t.Errorf("memberships =\n%s\nwant\n%s", got, want)
	}
}

func TestMembershipsAreAsBeforeARestore(t *testing.T) {
	server := newManagedServer(t)

	for _, tt := range []struct {
		name, prepareSQL string
		onFilled         func(cancel context.CancelFunc)
		wantsError       bool
	}{
		{name: "completed"},
		{
			name:       "cancelled",
			onFilled:   func(cancel context.CancelFunc) { cancel() },
			wantsError: true,
		},
		{
			name:       "taken_name",
			onFilled:   func(context.CancelFunc) { clustertest.Exec(t, server.super, "CREATE DATABASE taken_name") },
			wantsError: true,
		},
		{
			name: "disconnected",
			onFilled: func(context.CancelFunc) {
				clustertest.Exec(t, server.super,
					"SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE usename = 'admin'")
			},
			wantsError: true,
		},
		{name: "member_before", prepareSQL: "GRANT shop_owner TO admin"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			clustertest.Exec(t, server.admin, "REVOKE shop_owner FROM admin") // in case an earlier case has failed
			if tt.prepareSQL != "" {
				clustertest.Exec(t, server.admin, tt.prepareSQL)
			}
			before := readMemberships(t, server.super)

			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			ctx = ops.WithCrashPoints(ctx, func(step string) {
				if step == "filled" && tt.onFilled != nil {
					tt.onFilled(cancel)
				}
			})

			report, err := restoreInto(ctx, server.source, NewTarget(server.admin, tt.name), IgnoreProgress)
			if (err != nil) != tt.wantsError {
				t.Fatalf("error = %v, want one: %t", err, tt.wantsError)
			}
			if len(report.IncompleteObjects) > 0 {
				t.Errorf("incomplete objects = %v, want none", report.IncompleteObjects)
			}
			expectMemberships(t, server.super, before)
		})
	}
}

func TestCleanupEndsMembershipsOfKilledRestore(t *testing.T) {
	server := newManagedServer(t)
	before := readMemberships(t, server.super)

	task := childTask{Operation: "into", Step: "filled", Occurrence: 1, URL: server.admin, Name: "killed"}
	runUntilKilled(t, server.source, task)
	_, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), NewTarget(server.admin, "killed"))
	Must(t, err)

	expectMemberships(t, server.super, before)
	if left := FindLeftovers(t, server.super); left != "" {
		t.Errorf("leftovers = %s, want none", left)
	}
}

// The second restore begins while the first one has its membership, and continues after the first one has ended.
func TestRestoreKeepsItsMembershipWhenAnotherOneEnds(t *testing.T) {
	server := newManagedServer(t)
	before := readMemberships(t, server.super)

	secondHasBegun := make(chan struct{})
	firstHasEnded := make(chan struct{})
	secondErr := make(chan error, 1)
	var second restore.Report
	runSecond := func() {
		ctx := ops.WithCrashPoints(t.Context(), func(step string) {
			if step == "roles made" {
				close(secondHasBegun)
				<-firstHasEnded
			}
		})
		var err error
		second, err = restoreInto(ctx, server.source, NewTarget(server.admin, "second"), IgnoreProgress)
		secondErr <- err
	}

	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step != "roles made" {
			return
		}
		go runSecond()
		select {
		case <-secondHasBegun:
		case err := <-secondErr:
			secondErr <- err
		}
	})
	_, err := restoreInto(ctx, server.source, NewTarget(server.admin, "first"), IgnoreProgress)
	close(firstHasEnded)
	Must(t, err)
	Must(t, <-secondErr)

	if len(second.IncompleteObjects) > 0 {
		t.Errorf("incomplete objects = %v, want none", second.IncompleteObjects)
	}
	expectMemberships(t, server.super, before)
}

func TestMembershipForACopyEndsWithTheCopy(t *testing.T) {
	server := newManagedServer(t)
	before := readMemberships(t, server.super)

	target := NewTarget(server.admin, "shop_copy")
	target.DropAt = time.Now().Add(time.Hour)
	_, err := restoreInto(t.Context(), server.source, target, IgnoreProgress)
	Must(t, err)
	_, err = dbserver.CleanUpOrphanedRestores(t.Context(), target.URL)
	Must(t, err)

	copyURL := URLForDatabase(t, server.admin, "shop_copy")
	if got := QueryText(t, copyURL, "SELECT count(*)::text FROM orders"); got != "5000" {
		t.Errorf("rows of the copy = %s, want 5000", got)
	}

	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(server.admin, ""), "shop_copy")
	Must(t, err)
	expectMemberships(t, server.super, before)
}

func TestAdministratorStaysAMemberOnlyOfOwnersThatItsOwnRestoreCreates(t *testing.T) {
	source := newManagedServer(t).source

	for name, tt := range map[string]struct {
		prepareSQL  string // in the database shop
		target      restore.Target
		staysMember bool
	}{
		"over an empty database": {target: restore.Target{Name: "shop", ReplacesLive: true}, staysMember: true},
		"into a new database":    {target: restore.Target{Name: "shop_new"}, staysMember: true},
		"a copy":                 {target: restore.Target{Name: "copy", DropAt: time.Now().Add(time.Hour)}},
		"another environment":    {target: restore.Target{Name: "shop", ReplacesLive: true, IsOtherDatabase: true}},
		"a database in use":      {"CREATE TABLE notes ()", restore.Target{Name: "shop", ReplacesLive: true}, false},
		"an existing owner":      {"CREATE ROLE shop_owner", restore.Target{Name: "shop_new"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			super := clustertest.Start(t, nil).URL("postgres")
			clustertest.Exec(t, super, adminRoleSQL, "CREATE DATABASE shop OWNER admin")
			admin := clustertest.URLForRole(t, super, "admin", "stone")
			if tt.prepareSQL != "" {
				clustertest.Exec(t, URLForDatabase(t, admin, "shop"), tt.prepareSQL)
			}

			tt.target.URL = ops.Secret(admin)
			_, err := procedure.Restore(t.Context(), source, tt.target, IgnoreProgress)
			Must(t, err)
			if tt.target.IsCopy() {
				_, err = dbserver.DropRetainedDatabase(t.Context(), tt.target, tt.target.Name)
				Must(t, err)
			}

			want := "admin"
			if tt.staysMember {
				want = "admin shop_owner"
				clustertest.Exec(t, URLForDatabase(t, admin, tt.target.Name), "SELECT count(*) FROM orders")
			}
			const usableSQL = `SELECT string_agg(rolname, ' ' ORDER BY rolname) FROM pg_roles
				WHERE pg_has_role('admin', oid, 'USAGE') AND rolname !~ '^pg_'`
			if got := QueryText(t, super, usableSQL); got != want {
				t.Errorf("admin has the privileges of %q, want %q", got, want)
			}
		})
	}
}

func TestNewServerWorksAfterTheMembershipsHaveEnded(t *testing.T) {
	source := newManagedServer(t).source
	super := clustertest.Start(t, nil).URL("postgres")
	clustertest.Exec(t, super, adminRoleSQL, "CREATE DATABASE shop OWNER admin")
	target := NewTarget(clustertest.URLForRole(t, super, "admin", "stone"), "shop")

	expectNoMembership := func(step string) {
		t.Helper()
		if QueryText(t, super, "SELECT pg_has_role('admin', 'shop_owner', 'USAGE')::text") != "false" {
			t.Errorf("after %s, admin has the privileges of shop_owner", step)
		}
	}

	_, err := restoreOver(t.Context(), source, target, IgnoreProgress)
	Must(t, err)
	clustertest.Exec(t, string(target.URL), "REVOKE shop_owner FROM admin")
	expectNoMembership("the restore and a REVOKE")

	report, err := restoreOver(t.Context(), source, target, IgnoreProgress)
	Must(t, err)
	expectNoMembership("the second restore")

	report, err = procedure.UndoReplacement(t.Context(), target, report.RetainedName, IgnoreProgress)
	Must(t, err)
	expectNoMembership("the undo")

	_, err = dbserver.DropRetainedDatabase(t.Context(), target, report.RetainedName)
	Must(t, err)
	expectNoMembership("the release")

	clustertest.Exec(t, string(target.URL), "ALTER ROLE shop_owner LOGIN PASSWORD 'stone'")
	owner := clustertest.URLForRole(t, URLForDatabase(t, super, "shop"), "shop_owner", "stone")
	clustertest.Exec(t, owner, "INSERT INTO orders (total) VALUES (1)", "ALTER TABLE orders ADD paid boolean",
		"CREATE TABLE refunds ()")
}

func TestLoginThatIsNoMemberCannotReplaceTheSource(t *testing.T) {
	server := newManagedServer(t)
	clustertest.Exec(t, server.super, "CREATE ROLE staging LOGIN CREATEDB CREATEROLE PASSWORD 'stone'",
		"GRANT pg_signal_backend TO staging")
	target := NewTarget(clustertest.URLForRole(t, server.super, "staging", "stone"), "shop")
	before := readMemberships(t, server.super)

	if _, err := restoreOver(t.Context(), server.source, target, IgnoreProgress); err == nil {
		t.Error("the restore has succeeded, want a refusal")
	}
	expectMemberships(t, server.super, before)
}
