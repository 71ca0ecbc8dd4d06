package services

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// manyTablesSQL creates tables of which every third is empty. Every second of the others refers to the first table.
const manyTablesSQL = `DO $$ BEGIN
	FOR n IN 0..%d - 1 LOOP
		EXECUTE format('CREATE TABLE t%%s (id serial PRIMARY KEY, owner int %%s, name text, note text, edited date)',
			n, CASE n %% 2 WHEN 1 THEN 'REFERENCES t0 ON DELETE CASCADE' END);
		EXECUTE format('INSERT INTO t%%s (owner, name) SELECT 2, md5(g::text) FROM generate_series(1, %%s) g',
			n, CASE n %% 3 WHEN 2 THEN 0 ELSE 30 END);
	END LOOP;
END $$`

// lossSQL deletes one row with related rows in two tables, and rows of two tables without a foreign key. Meanwhile,
// users edit a row in every tenth table.
const lossSQL = `DELETE FROM t0 WHERE id = 1;
	DELETE FROM t4 WHERE id <= 20;
	DELETE FROM t6 WHERE id <= 20;
	DO $$ BEGIN
		FOR n IN 0..%d - 1 BY 10 LOOP
			EXECUTE format('UPDATE t%%s SET note = ''edited'' WHERE id = 30', n);
		END LOOP;
	END $$`

// distantRecovery is a database with many tables that has lost rows since its backup.
type distantRecovery struct {
	tb       testing.TB
	network  *clustertest.Network
	commands parse.CommandSet
	copyName string
	requests approval.RequestID
}

func newDistantRecovery(tb testing.TB, tables int) *distantRecovery {
	adminURL := clustertest.Start(tb, nil).URL("postgres")
	owner, ownerURL := clustertest.NewRole(tb, adminURL, "owner", "CREATEDB")
	clustertest.Exec(tb, adminURL, "ALTER DATABASE postgres OWNER TO "+owner, "ALTER SCHEMA public OWNER TO "+owner)
	clustertest.Exec(tb, ownerURL, fmt.Sprintf(manyTablesSQL, tables),
		"UPDATE t1 SET owner = 1 WHERE id <= 7", "UPDATE t3 SET owner = 1 WHERE id <= 7")

	recovery := &distantRecovery{tb: tb, network: clustertest.NewNetwork(tb, ownerURL, 0)}
	recovery.commands = wireRecovery(tb, recovery.network.URL)
	recovery.carryOut("backup now shop")

	clustertest.Exec(tb, ownerURL, fmt.Sprintf(lossSQL, tables))
	return recovery
}

func wireRecovery(tb testing.TB, url string) parse.CommandSet {
	database := config.Database{
		Name:       "shop",
		URL:        ops.Secret(url),
		MigrateURL: ops.Secret(url),
		Backup:     &config.Backup{Store: "file://" + tb.TempDir(), Verify: "never"},
	}
	cfg := config.Config{Databases: []config.Database{database}}
	backups := NewBackupsWithoutState(cfg)
	migrator := NewMigrations(cfg, nil, nil, nil)

	return wiredtest.Tools{
		Targets:      []ops.Target{database.Target()},
		Databases:    map[string]command.Database{"shop": {Backups: BackupRules(database)}},
		Statements:   migrator.ForStatements(),
		Losses:       migrator.ForStatements(),
		Histories:    migrator,
		BackupReader: backups,
		BackupTaker:  backups,
		Restores:     backups,
		BackupEditor: backups,
	}.CommandSet()
}

// carryOut plans a change twice, as dbbot does for its card and before its run. It returns the result's text.
func (d *distantRecovery) carryOut(line string) string {
	call, err := d.commands.ParseLine(line)
	testkit.FailOnError(d.tb, err)
	_, err = call.Change.Plan(d.tb.Context())
	testkit.FailOnError(d.tb, err)
	planned, err := call.Change.Plan(d.tb.Context())
	testkit.FailOnError(d.tb, err)

	d.requests++
	request := approval.Request{ID: d.requests, RequestedAt: time.Now(), Target: call.Targets[0], Plan: planned.Plan}
	result, err := call.Change.Run(d.tb.Context(), request, planned.Plan, commandtest.IgnoreProgress)
	testkit.FailOnError(d.tb, err)
	return result.FormatShortAndDetails()
}

// measure logs a step, and returns its round trips.
func (d *distantRecovery) measure(name string, step func() string, wantedText string) int {
	before := d.network.RoundTrips()
	start := time.Now()
	text := step()
	roundTrips := d.network.RoundTrips() - before
	d.tb.Logf("%-20s %5d round trips %6.1f s", name, roundTrips, time.Since(start).Seconds())

	if !strings.Contains(strings.Join(strings.Fields(text), " "), wantedText) {
		d.tb.Errorf("%s: want %q in:\n%s", name, wantedText, text)
	}
	return roundTrips
}

func (d *distantRecovery) createCopy() string {
	result := d.carryOut("restore copy latest shop")
	_, after, _ := strings.Cut(result, "shop_2")
	d.copyName = "shop_2" + strings.TrimRight(strings.Fields(after)[0], ".,`")
	return result
}

func (d *distantRecovery) showDifferences() string {
	call, err := d.commands.ParseLine("restore shop copy=" + d.copyName)
	testkit.FailOnError(d.tb, err)
	view, err := call.Answer(d.tb.Context(), command.UnrestrictedAsker, call.Targets)
	testkit.FailOnError(d.tb, err)
	return view.FormatShortAndDetails()
}

// restoreEverything returns the round trips of one comparison, and those of the recovery without it.
func (d *distantRecovery) restoreEverything() (comparison, recovery int) {
	restoreOne := func() string { return d.carryOut("restore rows " + d.copyName + " shop t0") }
	restoreAll := func() string { return d.carryOut("restore rows " + d.copyName + " shop") }

	recovery += d.measure("copy", d.createCopy, "1 row of t0 is missing, with 14 related rows")
	comparison = d.measure("comparison", d.showDifferences, "t4: 20 of 30 rows are missing")
	recovery += d.measure("restore one table", restoreOne, "20 rows of t6 are missing")
	recovery += d.measure("restore all tables", restoreAll, "Restored 40 rows")
	return comparison, recovery
}

func TestComparisonOfACopyNeedsNoRoundTripsForEachTable(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	comparison, recovery := newDistantRecovery(t, 300).restoreEverything()
	if comparison > 100 || recovery > 1500 {
		t.Errorf("got %d round trips for a comparison and %d for the recovery, want at most 100 and 1,500",
			comparison, recovery)
	}
}

// BenchmarkRecoveryAtDistance copies a backup with 300 tables at 70 ms, and restores the missing rows.
func BenchmarkRecoveryAtDistance(b *testing.B) {
	for b.Loop() {
		recovery := newDistantRecovery(b, clustertest.BenchmarkSize(300, 10))
		recovery.network.SetRoundTripTime(time.Duration(clustertest.BenchmarkSize(70, 1)) * time.Millisecond)

		_, roundTrips := recovery.restoreEverything()
		b.ReportMetric(float64(roundTrips), "round-trips")
	}
}
