package planner

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func nameOrRefusal(name string, err error) string {
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		return "no: " + marked.Message
	}
	return name
}

func TestPlanForceAcceptsOnlyKnownVersionThatChangesHistory(t *testing.T) {
	three, faulty := golangMigrateSet(1, 2, 10), golangMigrateSet(1)
	faulty.Faults = []string{"Version 1 has two up files."}
	for _, test := range []struct {
		set     MigrationSet
		history History
		to      string
		want    string
	}{
		{three, historyAtVersion("2", true), "2", "2_c"},
		{three, historyAtVersion("2", true), "1", "1_b"},
		{three, historyAtVersion("2", true), "10_k", "10_k"},
		{three, historyAtVersion("2", true), NoVersion, ""},
		{three, historyAtVersion("2", true), "-1", ""},
		{three, historyAtVersion("-1", true), NoVersion, ""},
		{three, historyAtVersion("7", false), "2", "2_c"},
		{three, History{TableMissing: true}, "10", "10_k"},
		{three, historyAtVersion("2", false), "2", "no: The database is already at 2 and not dirty."},
		{three, History{TableMissing: true}, NoVersion, "no: The database is already at the beginning and not dirty."},
		{three, historyAtVersion("2", true), "3", "no: The folder has no version 3."},
		{three, historyAtVersion("2", true), "two", "no: The folder has no version two."},
		{faulty, historyAtVersion("1", true), "1", "no: Version 1 has two up files."},
		{prismaSet("1_a"), prismaHistory(failedRow("1_a")), "1_a", "no: Prisma has no force."},
	} {
		m, err := test.set.CompareWith(test.history).PlanForceRecordedVersion(test.to)
		if got := nameOrRefusal(m.Name, err); got != test.want {
			t.Errorf("%s from %q: got %q, want %q", test.to, formatStatus(test.set.CompareWith(test.history)), got, test.want)
		}
	}
}

func TestPlanMarkAppliedOrRolledBackFollowsPrismaRules(t *testing.T) {
	set := prismaSet("1_a", "2_b")
	for _, test := range []struct {
		history History
		name    string
		applied bool
		want    string
	}{
		{prismaHistory(finishedRow("1_a"), failedRow("2_b")), "2_b", true, "2_b"},
		{prismaHistory(finishedRow("1_a"), failedRow("2_b")), "2_b", false, "2_b"},
		{prismaHistory(finishedRow("1_a")), "2_b", true, "2_b"},
		{History{TableMissing: true, HasApplicationTables: true}, "1_a", true, "1_a"},
		{prismaHistory(rolledBackRow(finishedRow("1_a"))), "1_a", true, "1_a"},
		{prismaHistory(finishedRow("1_a")), "1_a", true, "no: 1_a is already applied (P3008)."},
		{prismaHistory(finishedRow("1_a")), "3_c", true, "no: The folder has no migration 3_c."},
		{prismaHistory(finishedRow("1_a")), "2_b", false, "no: 2_b never ran here, so it cannot be rolled back (P3011)."},
		{prismaHistory(finishedRow("1_a")), "1_a", false, "no: 1_a did not fail, so it cannot be marked as rolled back (P3012)."},
		{prismaHistory(rolledBackRow(failedRow("1_a"))), "1_a", false, "no: 1_a is already marked as rolled back."},
		{
			prismaHistory(rolledBackRow(failedRow("1_a")), finishedRow("1_a")), "1_a", false,
			"no: 1_a is applied, so it cannot be marked as rolled back.",
		},
		{prismaHistory(failedRow("0_gone")), "0_gone", false, "0_gone"},
		{prismaHistory(failedRow("0_gone")), "0_gone", true, "no: The folder has no migration 0_gone."},
		{History{Prisma8: Prisma8History{IsUnreadable: true}}, "1_a", true, "no: dbbot cannot tell which migrations are pending"},
	} {
		m, err := set.CompareWith(test.history).PlanMarkAppliedOrRolledBack(test.name, test.applied)
		if got := nameOrRefusal(m.Name, err); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s, applied %v: got %q, want %q", test.name, test.applied, got, test.want)
		}
	}
}

// golang-migrate stores only one version, and counts all migrations up to it as applied.
func TestVersionToForceTranslatesMarkIntoGolangMigrateVersion(t *testing.T) {
	for _, test := range []struct {
		at, name string
		applied  bool
		want     string
	}{
		{"2", "2_c", false, "1_b"},
		{"2", "2_c", true, "2_c"},
		{"1", "10", true, "10_k"},
		{"1", "1_b", false, NoVersion},
		{"2", "1_b", false, "no: The database is at 2, and golang-migrate counts all migrations up to that version."},
		{"2", "3_d", true, "no: The folder has no version 3_d."},
	} {
		to, err := golangMigrateSet(1, 2, 10).CompareWith(historyAtVersion(test.at, true)).VersionToForce(test.name, test.applied)
		if got := nameOrRefusal(to, err); got != test.want {
			t.Errorf("%s, applied %v, at %s: got %q, want %q", test.name, test.applied, test.at, got, test.want)
		}
	}
}

func TestPlanBaselineListsMigrationsUpToTargetOnlyWithoutHistory(t *testing.T) {
	for _, test := range []struct {
		set     MigrationSet
		history History
		to      string
		want    string
	}{
		{prismaSet("1_a", "2_b", "3_c"), History{TableMissing: true, HasApplicationTables: true}, "2_b", "1_a 2_b"},
		{prismaSet("1_a", "2_b", "3_c"), History{HasApplicationTables: true}, "3_c", "1_a 2_b 3_c"},
		{golangMigrateSet(1, 2, 10), History{TableMissing: true, HasApplicationTables: true}, "2", "1_b 2_c"},
		{prismaSet("1_a"), prismaHistory(finishedRow("1_a")), "1_a", "no: The database already has a migration history, at 1_a."},
		{prismaSet("1_a"), prismaHistory(rolledBackRow(failedRow("1_a"))), "1_a", "no: The database already has a migration history, at the beginning."},
		{prismaSet("1_a"), History{TableMissing: true}, "2_b", "no: The folder has no migration 2_b."},
	} {
		all, err := test.set.CompareWith(test.history).PlanBaseline(test.to)
		if got := nameOrRefusal(strings.Join(Names(all), " "), err); got != test.want {
			t.Errorf("%s: got %q, want %q", test.to, got, test.want)
		}
	}
}
