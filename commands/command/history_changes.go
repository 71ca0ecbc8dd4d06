package command

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// HistoryReader reads the migration histories of a live database, whichever tools write them.
type HistoryReader interface {
	ReadHistoryEntries(ctx context.Context, database string) (toolhistory.State, error)
	// ListMigrationsAfter is only for a database with a configured tool, and may miss those that dbbot did not run.
	ListMigrationsAfter(ctx context.Context, database string, earlier time.Time) ([]string, error)
}

// These limits keep a card short. Its plan names more.
const (
	MaxNamedMigrations       = 3
	MaxNamedMigrationsInPlan = 50
)

// DescribeAddedMigrations returns words such as "2 migrations of Knex: a, b", for the later state's new entries.
func DescribeAddedMigrations(change toolhistory.Change, maxNames int) answer.Text {
	if !change.HasVersions {
		return describeEntries(change.Tool, change.Added, maxNames)
	}

	from := answer.LiteralNames(change.Removed.Names)
	to := answer.LiteralNames(change.Added.Names)
	if change.Removed.Count == 0 {
		return answer.Textf("all migrations of %s, up to version %v", change.Tool, to)
	}
	return answer.Textf("the migrations of %s between its versions %v and %v", change.Tool, from, to)
}

// DescribeRemovedMigrations is DescribeAddedMigrations for the entries that only the earlier state has.
func DescribeRemovedMigrations(change toolhistory.Change, maxNames int) answer.Text {
	reversed := change
	reversed.Added = change.Removed
	reversed.Removed = change.Added
	return DescribeAddedMigrations(reversed, maxNames)
}

func describeEntries(tool string, entries toolhistory.Entries, maxNames int) answer.Text {
	count := answer.Textf("%s of %s", ops.FormatCount(entries.Count, "migration"), tool)
	if entries.Names == nil {
		return count
	}

	names := answer.TruncatedLiteralNames(ops.Map(entries.Names, answer.ShortName), maxNames)
	return answer.Textf("%v: %v", count, names)
}

// DescribeUnreadHistories returns a sentence about the tools whose histories were not compared, or nil.
func DescribeUnreadHistories(tools []string) answer.Text {
	if len(tools) == 0 {
		return nil
	}
	return answer.Textf("dbbot could not compare the migration history of %s.", strings.Join(tools, " and "))
}
