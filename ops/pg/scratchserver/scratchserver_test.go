package scratchserver

import (
	"context"
	"errors"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
	"github.com/dbbot/dbbot/ops/testkit"
)

func newMachineAndNeed(t *testing.T) (*Machine, Need) {
	t.Helper()
	binaries, err := privateserver.FindNewestBinaries(t.Context())
	testkit.FailOnError(t, err)

	machine := NewMachine(true)
	t.Cleanup(func() { testkit.FailOnError(t, machine.Close()) })
	return machine, Need{Major: binaries.Major, Login: "postgres"}
}

func choose(t *testing.T, machine *Machine, need Need) (choice Choice) {
	t.Helper()
	testkit.FailOnError(t, machine.Use(t.Context(), need, func(_ context.Context, c Choice) error {
		choice = c
		return nil
	}))
	return choice
}

func TestServerIsSeparateElseTemporaryElseLive(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine, usual := newMachineAndNeed(t)

	for _, tt := range []struct {
		name     string
		change   func(*Need)
		want     Kind
		obstacle string
	}{
		{"separate", func(n *Need) { n.HasSeparateServer = true }, Separate, ""},
		{"usual", func(n *Need) { n.Locale = scratchdb.Locale{Encoding: "UTF8", Collation: "C"} }, Temporary, ""},
		{"older backup", func(n *Need) { n.Major, n.AcceptsNewer = 9, true }, Temporary, ""},
		{"other version", func(n *Need) { n.Major = 9 }, Live, "lacks the server of PostgreSQL 9"},
		{"newer backup", func(n *Need) { n.Major, n.AcceptsNewer = 99, true }, Live, "PostgreSQL 99"},
		{"locale", func(n *Need) { n.Locale.Collation = "xx_XX.UTF-8" }, Live, "lacks the locale xx_XX.UTF-8"},
		{"locale of a column", func(n *Need) { n.OtherLocales = []string{"yy_YY"} }, Live, "lacks the locale yy_YY"},
		{"no room", func(n *Need) { n.Bytes = 1 << 55 }, Live, "free on a disk of dbbot's machine"},
		{"no room for the store", func(n *Need) { n.ReservedBytes = 1 << 55 }, Live, "free on a disk"},
		{"unused extension", func(n *Need) { n.Extensions = []Extension{{Name: "pg_graphql"}} }, Temporary, ""},
		{"trusted extension", func(n *Need) { n.NewExtensions = []string{"citext"} }, Temporary, ""},
		{"untrusted extension", func(n *Need) { n.NewExtensions = []string{"dblink"} }, Live, "Only a superuser"},
		{
			"missing extension", func(n *Need) { n.Extensions = []Extension{{Name: "rare", IsRequired: true}} },
			Live, "lacks the extension rare",
		},
	} {
		need := usual
		tt.change(&need)
		got := choose(t, machine, need)

		if got.Kind != tt.want || got.Kind == Live && !strings.Contains(got.Obstacle.Message, tt.obstacle) {
			t.Errorf("%s: kind = %d with %+v, want %d with %q", tt.name, got.Kind, got.Obstacle, tt.want, tt.obstacle)
		}
	}

	if got := choose(t, NewMachine(false), usual); got.Kind != Live || !got.Obstacle.IsTurnedOff {
		t.Errorf("turned off: choice = %+v, want the live server", got)
	}
}

func TestLoginCannotLeaveTemporaryServer(t *testing.T) {
	testkit.SkipIfShort(t)
	testkit.SkipUnlessLinux(t, "limiting a server's memory")
	t.Parallel()
	machine, need := newMachineAndNeed(t)

	var memberships []Membership
	for _, name := range []string{"pg_execute_server_program", "pg_read_server_files", superuser, "pg_monitor", "app"} {
		memberships = append(memberships, Membership{Role: name, Inherits: true, CanSet: true})
	}
	need.Roles = []Role{{Name: "postgres", Memberships: memberships}, {Name: "app"}, {Name: "other"}, {Name: superuser}}

	const refused = pgerrcode.InsufficientPrivilege
	var dir string
	err := machine.Use(t.Context(), need, func(ctx context.Context, choice Choice) error {
		address, err := url.Parse(choice.URL.Reveal())
		testkit.FailOnError(t, err)
		dir = address.Query().Get("host")

		conn, err := connect.Open(ctx, connect.Options{URL: choice.URL})
		testkit.FailOnError(t, err)
		defer connect.Close(conn)

		for sql, wantCode := range map[string]string{
			"SET ROLE app; RESET ROLE":                    "",
			"SET ROLE other":                              refused,
			"SET ROLE " + superuser:                       refused,
			"COPY (SELECT 1) TO PROGRAM 'true'":           refused,
			"SELECT pg_read_file('PG_VERSION')":           refused,
			"GRANT pg_execute_server_program TO postgres": refused,
			"CREATE ROLE intruder":                        refused,
			"CREATE EXTENSION dblink":                     refused,
			"SELECT length(repeat('x', 900000000))":       pgerrcode.OutOfMemory,
		} {
			_, err := conn.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
			if code := connect.SQLState(err); code != wantCode {
				t.Errorf("%s: error = %v, want the code %q", sql, err, wantCode)
			}
		}

		var addresses string
		testkit.FailOnError(t, conn.QueryRow(ctx, "SHOW listen_addresses").Scan(&addresses))
		if addresses != "" {
			t.Errorf("listen_addresses = %q, want none", addresses)
		}
		if connect.TryLogin(ctx, connect.Options{URL: choice.URL, Password: "wrong"}) == nil {
			t.Error("a wrong password was accepted")
		}
		return nil
	})
	testkit.FailOnError(t, err)

	if _, err := os.Stat(dir); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the folder %q: error = %v, want it removed", dir, err)
	}
}

func TestJobStopsBeforeDiskIsFull(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine, need := newMachineAndNeed(t)

	var freeBytes atomic.Int64
	freeBytes.Store(10 * minFreeBytes)
	machine.readFreeBytes = func(string) int64 { return freeBytes.Load() }

	err := machine.Use(t.Context(), need, func(ctx context.Context, _ Choice) error {
		freeBytes.Store(minFreeBytes - 1)
		<-ctx.Done()
		return ctx.Err()
	})
	if !errors.Is(err, ErrDiskFull) {
		t.Errorf("error = %v, want ErrDiskFull", err)
	}
}

func TestJobInBackgroundBeginsAgainAfterUrgentOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	machine, need := newMachineAndNeed(t)
	machine.queue.interruptionDelay = 0

	var events []string // the race detector fails the test if two jobs overlap
	hasBegun, ended := make(chan struct{}), make(chan error)
	background := need
	background.IsInBackground = true
	go func() {
		ended <- machine.Use(t.Context(), background, func(ctx context.Context, _ Choice) error {
			if len(events) > 0 {
				events = append(events, "repeated")
				return nil
			}

			close(hasBegun)
			<-ctx.Done()
			events = append(events, "interrupted")
			return ctx.Err()
		})
	}()

	<-hasBegun
	testkit.FailOnError(t, machine.Use(t.Context(), need, func(context.Context, Choice) error {
		events = append(events, "urgent")
		return nil
	}))
	testkit.FailOnError(t, <-ended)

	if got := strings.Join(events, " "); got != "interrupted urgent repeated" {
		t.Errorf("events = %q, want the urgent job between two attempts", got)
	}
}
