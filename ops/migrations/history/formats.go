package history

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

type format = planner.TableFormat

func (s Source) toolFormat() format {
	return s.Tool.Definition().DescribeTable(planner.ReadOptions{
		IsBrief: s.IsBrief, ReadsFailureLog: s.ReadsFailureLog, StatementsOf: s.StatementsOf,
	})
}

// stepsFormat is dbbot's record of the steps that it ran, in both of its places.
func (s Source) stepsFormat() format {
	wantedSQL := "true"
	if tool := s.Tool.Definition(); s.IsBrief && !tool.StoresOnlyVersion && !tool.ListsOnlyVersions {
		wantedSQL = "(finished IS NULL OR name IN (SELECT name FROM steps WHERE down))" // see FindUndo
	}

	const columns = "request, step, name, sum, down, from_version, to_version, statements, done, whole, started, " +
		"finished, mark, objects, history"
	return format{
		Columns: []string{
			"request", "step", "name", "sum", "down", "from_version", "to_version", "statements", "done", "whole", "started", "finished",
		},
		OptionalColumns: []string{"mark", "objects", "alias", "history"},
		RowsSQL: `(WITH steps AS (
				SELECT t.* FROM (SELECT NULL::bigint AS mark, NULL::jsonb AS objects, NULL::text AS history) missing,
					LATERAL (SELECT ` + columns + ` FROM {record}) t
				UNION ALL
				SELECT ` + columns + ` FROM (` + LostStepsSQL("{record}", "{oid}") + `) lost)
			SELECT json_agg(json_build_object('Request', request, 'Name', name, 'Sum', sum,
				'TokenSum', objects -> '` + TokenSumKey + `',
				'From', from_version, 'Down', down, 'IsFirst', step = 0,
				'At', started, 'Took', (1e9 * extract(epoch FROM finished - started))::bigint,
				'Unfinished', CASE WHEN finished IS NULL THEN json_build_object(
					'To', to_version, 'Applied', done, 'Of', statements, 'IsWhole', whole, 'Mark', mark) END)
				ORDER BY started, step)
			FROM steps WHERE (history IS NULL OR history = {chosen}) AND ` + wantedSQL + `)`,
	}
}

// lastUsedTableSQL is an expression with the quoted name of the table of dbbot's last migration. It skips statements
// that dbbot ran outside of migrations.
func (s Source) lastUsedTableSQL() string {
	return `(SELECT to_json(history) FROM {record} WHERE alias = ` + ops.QuoteLiteral(s.Alias) + `
		AND history NOT LIKE '"` + ownership.RecordSchema + `"%' ORDER BY started DESC, step DESC LIMIT 1)`
}

// acceptedFormat has the differences between folder and history that somebody has accepted.
var acceptedFormat = format{
	Columns: []string{"history", "name", "sum"},
	RowsSQL: `(SELECT json_agg(json_build_object('Name', name, 'Sum', sum)) FROM {record} WHERE history = {chosen})`,
}
