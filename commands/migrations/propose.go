package migrations

import (
	"cmp"
	"context"
	"sync"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/render"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// proposeMigration is the way from the files to their verdict, for a card, a plan and a pull request. After an error,
// the preview has what was read so far.
func (t Tools) proposeMigration(
	ctx context.Context, wanted wantedSteps, risk ops.Risk, chooseSteps stepChooser,
) (m migrationPreview, err error) {
	session := t.Migrator.NewSession(wanted.target.Database)
	defer session.Close()
	if wanted.undoPlan == undoSkipped {
		session = sessionWithoutReverses{session}
	}

	if err := t.readSteps(ctx, session, &m, wanted, chooseSteps); err != nil {
		return m, err
	}
	if err := t.reviewSteps(ctx, session, &m, wanted, risk); err != nil {
		return m, err
	}
	t.chooseWayBack(ctx, &m, wanted)
	m.proposal = m.decide()
	return m, nil
}

// readSteps compares the folder with the database, and parses the files that would run.
func (t Tools) readSteps(
	ctx context.Context, session runner.Session, m *migrationPreview, wanted wantedSteps, chooseSteps stepChooser,
) (err error) {
	m.DatabaseMigrations, err = t.readNewestMigrations(ctx, session, wanted)
	if err == nil {
		err = m.checkChangeHasPlan()
	}
	if err == nil {
		wanted, err = t.limitToDueMigrations(ctx, m.DatabaseMigrations, wanted)
	}
	if err != nil {
		return err
	}

	var steps []planner.Step
	if wanted.usesReverses {
		steps, err = t.chooseUndoSteps(ctx, session, m, wanted, chooseSteps)
	} else {
		steps, err = chooseSteps(m.Status, wanted)
	}
	if err != nil {
		return m.adviseOnRepeatedFile(err)
	}

	m.steps = apply.ParseSteps(steps)
	if err := m.checkStepsCanRun(); err != nil {
		return err
	}
	m.waitingSteps, m.steps = splitWaitingSteps(m.Set.Change, m.steps)
	m.undone = t.readUndoneFiles(ctx, m.DatabaseMigrations, listUpMigrations(m.steps))
	return cmp.Or(m.checkRepeatedCommitsAreNamed(wanted), m.checkUndoneAreNamed(wanted))
}

// reviewSteps rehearses and lints the files, and meanwhile reads their circumstances.
func (t Tools) reviewSteps(
	ctx context.Context, session runner.Session, m *migrationPreview, wanted wantedSteps, risk ops.Risk,
) (err error) {
	if !m.steps[0].Step.Down {
		read := *m // the review changes m
		command.SetPreview(ctx, func() answer.View {
			return render.BuildUnchecked(proposal.NewUnchecked(read.Target, read.steps))
		})
	}
	m.drift, m.driftErr = session.ReadDrift(ctx)

	request := t.buildReviewRequest(ctx, session, m, wanted)
	ops.RunParallel(
		func() { m.Result, err = review.Run(ctx, request) },
		func() { m.backup = t.readBackupRequirement(ctx, m.Target, risk) },
		func() { request.ReadLiveCode() },
		func() { m.otherDatabases = t.readOtherDatabases(ctx, m) })
	if err != nil {
		return err
	}

	if t.Databases[m.Target.Database].IsOfLocalMCP {
		m.Gaps.Add(gap.Skipped, gap.New(gap.LocalMCP))
	} else if !request.CanRehearse {
		m.Gaps.Add(gap.Skipped, gap.New(gap.TurnedOff))
	}
	if len(m.Harms.OfDetector(harm.Names).ListWarnings()) > 0 {
		m.usedColumns, _ = t.readUsedColumns(ctx, m.DatabaseMigrations) // a deferral reads them again, or fails
		m.commitEnds = t.listLastMigrationsOfWaitingCommits(ctx, m.Target)
	}
	if database := m.Target.Database; wanted.revision == "" {
		m.canTryAllRows = t.Rehearsals.CanRehearseOnRows(database) || t.Rehearsals.CanRehearseOnBackup(database)
		m.wipes = command.ListWipes(ctx, t.Alarms, database)
	}
	return nil
}

// chooseWayBack adds a backup or a restore point if the files may lose values that no Undo returns.
func (t Tools) chooseWayBack(ctx context.Context, m *migrationPreview, wanted wantedSteps) {
	appliesMergedFiles := wanted.revision == "" && !m.steps[0].Step.Down
	m.forecastsUndo = appliesMergedFiles && !wanted.skipsRehearsal && t.TaskRecords != nil
	m.mayOverwrite = m.MayOverwriteValues() || (m.MayDestroyInformation() && !m.willHaveUndo(wanted))
	m.adaptReviewToUndo()
	if m.needsBackup() {
		t.requireRecoveryPointForLoss(ctx, m.Target, &m.backup)
	}
	m.noteOmittedRows()
}

func (t Tools) buildReviewRequest(
	ctx context.Context, session runner.Session, m *migrationPreview, wanted wantedSteps,
) review.Request {
	request := review.Request{
		Steps:         m.steps,
		WaitingSteps:  m.waitingSteps,
		Database:      session,
		CanRehearse:   t.Rehearsals.CanRehearse(m.Target.Database),
		IsReaderOnly:  wanted.skipsRehearsal,
		Distrust:      t.findDistrust(ctx, m.DatabaseMigrations, wanted),
		IsNewDatabase: m.Status.IsNewDatabase(),
		ReadLiveCode:  sync.OnceValue(func() review.LiveCode { return t.readLiveApps(ctx, wanted.target) }),

		ReadStatementReadings: func() []trend.StatementReading { return t.readStatementReadings(ctx, wanted.target) },
	}
	if wanted.revision == "" {
		request.Origin = review.Merged
	}
	return request
}

func (m migrationPreview) checkStepsCanRun() error {
	for i, s := range m.steps {
		if s.Script.RefusalReason == "" {
			continue
		}
		runnable := i
		if s.Step.Down {
			runnable = 0 // the hint recommends migrate up
		}
		path := ops.Printable(s.Step.File().Path, answer.MaxNameRunes)
		return &ops.Error{
			Message: path + " cannot be run. " + s.Script.RefusalReason,
			Hint:    m.unrunnableFileHint(s.Step.File(), runnable),
		}
	}
	return nil
}
