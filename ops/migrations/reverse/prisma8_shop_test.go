package reverse_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

// prisma8Shop is a shop whose folder is that of Prisma 8.
type prisma8Shop struct {
	*shop
	*prisma8test.Project
	schema, signatures string // of the layout

	runRequest int64  // of the last run up
	storedJSON []byte // its files, as they were stored before their commits
}

func newPrisma8Shop(s *shop, project *prisma8test.Project, version string) *prisma8Shop {
	s.folder = planner.Folder{Tool: planner.Prisma, Dir: project.MigrationsDir()}
	s.startService(s.url)
	p := &prisma8Shop{shop: s, Project: project, schema: "prisma", signatures: "prisma.signatures"}
	if version == "candidate" {
		p.schema = "prisma_contract"
		p.signatures = "prisma_contract.marker"
	}
	return p
}

func newEmptyShop(t *testing.T) *shop {
	return newShop(t, "DROP SCHEMA public CASCADE; CREATE SCHEMA public")
}

func runInPrisma8Versions(t *testing.T, test func(t *testing.T, version string)) {
	t.Parallel()
	for _, version := range []string{"final", "candidate"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			test(t, version)
		})
	}
}

// newSignedShop has the contract a, for which the database and its twin are signed.
func newSignedShop(t *testing.T, version string) *prisma8Shop {
	project := &prisma8test.Project{TB: t, Dir: t.TempDir(), FormatVersion: 1}
	tablesSQL := prisma8test.FinalTablesSQL + "; UPDATE prisma.signatures SET signed_at = '2026-01-01';" +
		"UPDATE prisma.ledger SET created_at = '2026-01-01'"
	timeColumn := "signed_at"
	if version == "candidate" {
		project.FormatVersion = nil
		tablesSQL = planner.Prisma8.Definition().CreateTableSQL("", "")
		timeColumn = "updated_at"
	}

	p := newPrisma8Shop(newShop(t, ""), project, version)
	p.AddMigration("baseline", "", "a", prisma8test.Operation("SELECT 1"))
	p.write(tablesSQL)
	p.write("INSERT INTO " + p.signatures + " (space, core_hash, profile_hash, invariants, " + timeColumn + ") " +
		"VALUES ('app', '" + prisma8test.Contract("a") + "', 'older profile', '{filled}', '2026-01-02 03:04:05.678')")
	return p
}

func (p *prisma8Shop) setPolicies(policies string) {
	if p.schema == "prisma" {
		clustertest.Exec(p.t, p.url, "DELETE FROM prisma.config", "INSERT INTO prisma.config VALUES ('"+policies+"')")
		return
	}
	clustertest.Exec(p.t, p.url, "UPDATE "+p.signatures+` SET meta = '{"policies": `+policies+"}'")
}

// runPromised runs the rehearsed files, all of which must have a reverse.
func (p *prisma8Shop) runPromised(set reverse.Set) error {
	p.t.Helper()
	if set.Obstacle != nil {
		p.t.Fatalf("no reverse: %s", set.Obstacle.Reason)
	}

	p.runRequest = int64(p.requests + 1)
	p.recorders = reverse.NewRecorders(set, p.runRequest, time.Now())
	steps := apply.ParseSteps(p.upSteps)
	var files []reverse.StoredFile
	for i, recorder := range p.recorders {
		m := p.upSteps[i].Migration
		steps[i].Observer = recorder
		recorder.Prisma8 = m.NewPrisma8Undo()
		file := reverse.StoredFile{Name: m.Name, Path: m.Up.Path, Sum: m.Up.Sum, Prisma8: recorder.Prisma8}
		recorder.Promise(func(context.Context) (err error) {
			p.storedJSON, err = json.Marshal(append(files[:i:i], file))
			return err
		})
		files = append(files, file)
	}
	return p.runSteps(steps)
}

func (p *prisma8Shop) migrateAll() {
	p.t.Helper()
	testkit.FailOnError(p.t, p.runPromised(p.rehearse()))
}

func (p *prisma8Shop) planUndo() ([]apply.PreparedStep, error) {
	p.t.Helper()
	since, err := p.readSince()
	testkit.FailOnError(p.t, err)
	var files []reverse.StoredFile
	testkit.FailOnError(p.t, json.Unmarshal(p.storedJSON, &files))
	slices.Reverse(files)

	var reversed []planner.Migration
	choices := reverse.Choices{LargeTables: since.LargeTables}
	reverses := p.listReversesNewestFirst()
	for i, file := range files {
		file.Reverse = reverses[i]
		choices.Older = reverses[i+1:]
		sql := file.Reverse.FormatSQL(choices)
		reversed = append(reversed, file.ToMigration(planner.NewGeneratedFile(file.Name, sql, "")))
	}

	_, status := p.readStatus()
	steps, err := status.WithReverses(reversed).PlanUndo(p.runRequest, p.upSteps[0].From)
	if err != nil {
		return nil, err
	}
	return p.observeUndo(apply.ParseSteps(steps), since, choices), nil
}

// undoAll also checks that the history has the version that the plan has named, and fits the folder.
func (p *prisma8Shop) undoAll() {
	p.t.Helper()
	steps, err := p.planUndo()
	testkit.FailOnError(p.t, err)
	testkit.FailOnError(p.t, p.runSteps(steps))

	_, status := p.readStatus()
	if want := steps[len(steps)-1].Step.To; status.Tool == planner.Prisma8 && status.CurrentVersion != want {
		p.t.Errorf("version = %q, want %q", status.CurrentVersion, want)
	}
	differences := slices.Concat(status.MissingFromFolder, status.Edited, planner.UndoneNames(status.ListReapplied()))
	if len(differences) > 0 || status.UnknownReason != nil {
		p.t.Errorf("the status reports %q and %v, want nothing", differences, status.UnknownReason)
	}

	session := p.service.NewSession("shop")
	defer session.Close()
	if drift, err := session.ReadDrift(p.t.Context()); err != nil || len(drift.Objects()) > 0 {
		p.t.Errorf("got %+v, %v, want no drift", drift.Objects(), err)
	}
}

// expectSignedTwin also compares Prisma's tables, except for the stored contracts.
func (p *prisma8Shop) expectSignedTwin() {
	p.t.Helper()
	clustertest.Exec(p.t, p.url, "DELETE FROM "+p.schema+".contract")
	p.expectTwin()
}

func (p *prisma8Shop) expectRefusal(want string) {
	p.t.Helper()
	_, err := p.planUndo()
	if got := ops.ErrorMessage(err, ""); err == nil || !strings.Contains(got, want) {
		p.t.Errorf("got %v, want a refusal with %q", err, want)
	}
}
