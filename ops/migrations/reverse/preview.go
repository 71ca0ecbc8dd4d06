package reverse

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// This file fits a reverse to the rows of the real database, which it only reads.

const (
	// Each saved statement costs round trips, so a file with more of them copies its tables if they are small enough.
	maxFewStatements   = 10
	maxSavedStatements = 200

	// previewTimeout limits the search for the rows of one file.
	previewTimeout = 10 * time.Second
	// SampleRows is how many rows of a large table a proof gets for each statement.
	SampleRows = 200
)

// These figures are from the benchmarks of this package.
const (
	comparedBytesPerSecond = 40 << 20
	copiedBytesPerSecond   = 120 << 20 // of a table that only loses columns
	searchedBytesPerSecond = 500 << 20 // assumed
	timePerSavedRow        = 30 * time.Microsecond
	roundTripsPerStatement = 7
	roundTripsPerFile      = 6
)

// Samples has conditions for some rows that the files change, by the quoted names of their tables.
type Samples map[string][]string

// PreviewRows returns a reverse that copies the tables of statements with too many rows. It adds to samples.
// settingsSQL gives the session the settings of a file.
func (r *Reverse) PreviewRows(
	ctx context.Context, database connect.Reader, settingsSQL string, file File, samples Samples,
) (*Reverse, error) {
	r = r.clone()
	if len(r.SavedStatements) > maxFewStatements {
		copying := r.clone()
		copying.SavedStatements = nil
		copying.copyWhole(func(SavedTable) bool { return true })
		fits := copying.checkTables(ctx, database) == nil && copying.checkCopiedBytes(copying.Tables) == nil
		if len(r.SavedStatements) > maxSavedStatements || fits {
			return copying, nil
		}
	}

	endsAt := time.Now().Add(previewTimeout)
	writes := readWrites(file)
	size := fix.NewSizeLimit(r.listSavedColumns())
	for _, i := range r.SavedStatements {
		found, err := previewStatement(ctx, database.Conn, settingsSQL, file.Script.Statements[i], endsAt, size)
		write, _ := writes.findPlainWrite(i)
		isLarge := func(t SavedTable) bool { return isOfTable(write, t.Name) && t.Bytes > r.getMaxCopiedBytes() }
		switch {
		case errors.Is(err, relation.ErrTooManyRows):
			r.stopSavingStatement(i)
			r.LargeStatements = append(r.LargeStatements, i)
			r.copyWhole(func(t SavedTable) bool { return isOfTable(write, t.Name) })
			r.expectRows(write, estimateRows(ctx, database, settingsSQL, file.Script.Statements[i]))
		case database.Conn.IsClosed():
			return nil, err
		case err != nil && slices.ContainsFunc(r.Tables, isLarge): // it may need an earlier statement
			r.stopSavingStatement(i)
			r.copyWhole(isLarge)
		}
		r.SavedRows += found.AddSamples(samples, SampleRows)
	}
	return r, nil
}

// listSavedColumns returns the columns that the saver copies, by their tables.
func (r *Reverse) listSavedColumns() map[string][]string {
	columns := map[string][]string{}
	for _, t := range r.Tables {
		for _, c := range t.listCopiedColumns() {
			name := string(t.Name)
			columns[name] = append(columns[name], ops.UnquoteName(c.Name))
		}
	}
	return columns
}

func previewStatement(
	ctx context.Context, conn *pgx.Conn, settingsSQL string, statement script.Statement, endsAt time.Time,
	size fix.SizeLimit,
) (fix.FoundRows, error) {
	defer connect.DiscardTransaction(ctx, conn)

	limits := map[string]string{
		"statement_timeout": fmt.Sprint(max(time.Until(endsAt).Milliseconds(), 1)),
		"lock_timeout":      "1s",
		"jit":               "off",
	}
	err := connect.ExecScript(ctx, conn,
		connect.BeginReadOnlySQL, connect.DiscardPointSQL, settingsSQL, connect.TransactionSettingsSQL(limits))
	if err != nil {
		return nil, err
	}
	return toRowStatement(statement).PreviewRows(ctx, conn, size)
}

// estimateRows asks PostgreSQL how many rows a large statement changes. Without an answer, it returns the least number.
func estimateRows(ctx context.Context, database connect.Reader, settingsSQL string, statement script.Statement) int64 {
	defer connect.DiscardTransaction(ctx, database.Conn)

	values, err := queryScript(ctx, database.Conn, []string{
		connect.BeginReadOnlySQL, connect.DiscardPointSQL, settingsSQL, "SET LOCAL lock_timeout = '1s'",
		"EXPLAIN (FORMAT JSON) " + statement.Text,
	})
	var plans []struct {
		Plan struct {
			Plans []struct {
				Relationship string  `json:"Parent Relationship"`
				Rows         float64 `json:"Plan Rows"`
			}
		}
	}
	if err != nil || json.Unmarshal([]byte(values["QUERY PLAN"]), &plans) != nil {
		return relation.MaxRows
	}

	rows := int64(relation.MaxRows)
	for _, source := range plans[0].Plan.Plans {
		if source.Relationship == "Outer" {
			rows = max(rows, int64(source.Rows))
		}
	}
	return rows
}

func (r *Reverse) expectRows(write effects.Effect, rows int64) {
	for i, t := range r.Tables {
		if isOfTable(write, t.Name) {
			r.Tables[i].expectedRows += rows
		}
	}
}

func (r *Reverse) copyWhole(isChosen func(SavedTable) bool) {
	for i, t := range r.Tables {
		if isChosen(t) {
			r.Tables[i].Method = byCopy
		}
	}
}

// CheckTables returns a reverse for the sizes that the tables have now, with the time and the space of their saving.
// It returns an *ops.Error if the role cannot save them.
func (r *Reverse) CheckTables(ctx context.Context, database connect.Reader, limits Limits) (*Reverse, error) {
	r = r.clone()
	r.CopiedBytes = limits.CopiedBytes
	if err := r.checkTables(ctx, database); err != nil || len(r.Tables) == 0 {
		return r, err
	}

	r.chooseSources()

	startedAt := time.Now()
	if err := database.Conn.Ping(ctx); err != nil {
		return nil, err
	}
	roundTrips := roundTripsPerFile + roundTripsPerStatement*len(r.SavedStatements)
	r.SavingTime = time.Since(startedAt)*time.Duration(roundTrips) + time.Duration(r.SavedRows)*timePerSavedRow
	for _, t := range r.Tables {
		r.SavingTime += t.estimateReadingTime()
	}
	return r, r.estimateLargeTables(ctx, database, limits.Room)
}

func (s SavedTable) estimateReadingTime() time.Duration {
	atOneBytePerSecond := time.Duration(s.Bytes) * time.Second
	switch {
	case s.IsCopied() && s.IsWritten:
		return atOneBytePerSecond / comparedBytesPerSecond
	case s.IsCopied():
		return atOneBytePerSecond / copiedBytesPerSecond
	case s.MayGetRows && s.isSavedByStatement():
		return atOneBytePerSecond / searchedBytesPerSecond
	}
	return 0
}
