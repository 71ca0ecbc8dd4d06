package restores

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// wantedDifferences asks how a database differs from a copy. It is zero if the question is about something else.
type wantedDifferences struct {
	copyName  string
	table     string // empty for all tables
	typedPage string // empty for the first page

	typedPoint string // see command.CopyOf
}

func parseWantedDifferences(v command.Values) wantedDifferences {
	return wantedDifferences{
		copyName:  v.Word(command.CopyArg),
		table:     v.Word(command.TableArg),
		typedPage: v.Word(command.PageArg),

		typedPoint: v.Word(command.CopiedPointArg),
	}
}

// readPage also checks that a copy is named.
func (w wantedDifferences) readPage() (int, error) {
	if w.copyName == "" {
		return 0, &ops.Error{
			Message: "Name the copy with which dbbot should compare the database.",
			Hint:    "Press “" + command.ShowDifferencesButtonName + "” on the card of a copy, or add copy=<name>.",
		}
	}

	page, err := strconv.Atoi(cmp.Or(w.typedPage, "1"))
	if err != nil || page < 1 {
		return 0, &ops.Error{Message: "The page must be a number from 1 on.", Hint: "For example: page=2"}
	}
	return page, nil
}

// comparedCopy is a copy, and how the live database differs from it.
type comparedCopy struct {
	command.MissingRows
	withoutRows backup.OmittedTables

	isPartial bool // it has the rows of only some tables
	hasValues bool // dbbot has compared values, too

	valuesErr   error      // why it has not
	backupFault *ops.Error // why the copy's backup could not be read
}

func (c comparedCopy) explainMissingValues() string {
	if errors.Is(c.valuesErr, context.DeadlineExceeded) {
		return "dbbot could not compare the values in time."
	}
	return answer.JoinNonEmpty(" ", "dbbot could not compare the values.", ops.ErrorMessage(c.valuesErr, ""))
}

// comparableCopy is a copy, and the backup from which it was made.
type comparableCopy struct {
	TemporaryCopy
	source postgres.Reading[backup.Backup]
}

func (t Tools) addBackupToCopy(ctx context.Context, found TemporaryCopy) (comparableCopy, error) {
	source, err := found.ReadBackup(ctx, t.BackupReader)
	return comparableCopy{TemporaryCopy: found, source: source}, err
}

// compareCopy reads both databases.
func (t Tools) compareCopy(
	ctx context.Context, found comparableCopy, scope fromcopy.Scope,
) (compared comparedCopy, err error) {
	compared = comparedCopy{isPartial: found.IsPartial, hasValues: scope.WithValues, withoutRows: found.WithoutRows}
	compared.CopyOf = found.copyOf()
	compared.backupFault = found.source.Fault

	lastFileNode := found.source.Value.LastFileNode
	host := found.ProviderHost
	compared.Losses, err = t.Losses.FindLosses(ctx, found.Alias, found.CopyName, host, lastFileNode, scope)
	compared.IsReset = compared.IsReset && !found.IsPartial // its other tables are empty
	return compared, err
}

// answerDifferences compares again for each page, so that its counts are those of now.
func (t Tools) answerDifferences(
	ctx context.Context, asker command.Asker, wanted wantedDifferences, targets []ops.Target,
) (answer.View, error) {
	page, err := wanted.readPage()
	if err != nil {
		return answer.View{}, err
	}
	target, named, err := t.findCopyOfAny(ctx, targets, wanted.copyName)
	if err != nil {
		return answer.View{}, err
	}

	// A comparison reads whole tables, so it needs the same permission as making the copy.
	if isAllowed, reason := asker.CheckPermission(command.RewindLookInfo.Risk, target); !isAllowed {
		return answer.View{}, &ops.Error{Message: reason, Hint: "See your permissions with /db whoami."}
	}

	found, err := t.addBackupToCopy(ctx, named)
	if err != nil {
		return answer.View{}, err
	}

	view := differencesView{table: wanted.table, page: page, target: target}
	if wanted.table == "" {
		view.wholeCopy = t.offerWholeCopy(ctx, found, wanted.typedPoint)
	}
	view.comparedCopy, err = t.compareValuesOrKeys(ctx, found, wanted.table)
	if err != nil {
		return answer.View{}, command.WithSuggestions(err, toSuggestions(view.wholeCopy.buttons))
	}
	view.Point = wanted.typedPoint
	return view.build()
}

// valueSearchTimeout leaves time for a comparison of the keys alone.
const valueSearchTimeout = 90 * time.Second

// compareValuesOrKeys still finds the missing rows if the server fails at the values of all tables.
func (t Tools) compareValuesOrKeys(ctx context.Context, found comparableCopy, table string) (comparedCopy, error) {
	if table != "" {
		return t.compareCopy(ctx, found, fromcopy.Scope{Table: table, WithValues: true})
	}

	valuesCtx, cancelValues := context.WithTimeout(ctx, valueSearchTimeout)
	defer cancelValues()
	compared, err := t.compareCopy(valuesCtx, found, fromcopy.Scope{WithValues: true})
	if err == nil || ctx.Err() != nil {
		return compared, err
	}

	valuesErr := cmp.Or(valuesCtx.Err(), err)

	keysCtx, cancelKeys := context.WithTimeout(ctx, lossSearchTimeout)
	defer cancelKeys()
	compared, err = t.compareCopy(keysCtx, found, fromcopy.Scope{})
	compared.valuesErr = valuesErr
	return compared, err
}

// findCopyOfAny returns the error of the first database if none has the copy.
func (t Tools) findCopyOfAny(
	ctx context.Context, targets []ops.Target, copyName string,
) (_ ops.Target, _ TemporaryCopy, firstErr error) {
	for _, target := range targets {
		found, err := t.FindTemporaryCopy(ctx, target.Database, copyName)
		if err == nil {
			return target, found, nil
		}
		firstErr = cmp.Or(firstErr, err)
	}

	noDatabase := &ops.Error{Message: "No database has this copy.", Hint: "To make one: /db restore"}
	return ops.Target{}, TemporaryCopy{}, cmp.Or[error](firstErr, noDatabase)
}
