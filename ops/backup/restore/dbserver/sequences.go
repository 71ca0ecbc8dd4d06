package dbserver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// sequenceBatchSize limits the number of locks that one statement takes.
const sequenceBatchSize = 500

type sequence struct {
	Name        string // quoted, with its schema
	IsAscending bool
	Min, Max    int64
}

// ContinueSequences moves the sequences of successor past the numbers that those of predecessor have issued. Other
// systems may know those numbers, for example from an invoice. No sequence moves back.
func ContinueSequences(ctx context.Context, predecessor, successor *pgx.Conn) error {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()

	issued, err := ReadIssuedNumbers(ctx, predecessor)
	if err != nil {
		return err
	}
	return AdvanceSequences(ctx, successor, issued)
}

// AdvanceSequences moves sequences past the issued numbers, which are given by name.
func AdvanceSequences(ctx context.Context, successor *pgx.Conn, issued map[string]int64) error {
	sequences, err := listSequences(ctx, successor)
	if err != nil {
		return err
	}

	var statements []string
	for _, s := range sequences {
		if number, exists := issued[s.Name]; exists && s.Min <= number && number <= s.Max {
			statements = append(statements, s.buildAdvanceSQL(number))
		}
	}
	for batch := range slices.Chunk(statements, sequenceBatchSize) {
		if _, err := successor.Exec(ctx, strings.Join(batch, ";\n"), pgx.QueryExecModeSimpleProtocol); err != nil {
			return err
		}
	}
	return nil
}

func (s sequence) buildAdvanceSQL(issued int64) string {
	isBehind := "<"
	if !s.IsAscending {
		isBehind = ">"
	}
	const advanceSQL = "SELECT setval(%s, %d) FROM %s WHERE last_value %s %[2]d OR last_value = %[2]d AND NOT is_called"
	return fmt.Sprintf(advanceSQL, ops.QuoteLiteral(s.Name), issued, s.Name, isBehind)
}

// listSequences omits sequences that cycle, because their numbers repeat anyway, and those that the role cannot both read and set.
func listSequences(ctx context.Context, conn *pgx.Conn) ([]sequence, error) {
	rows, _ := conn.Query(ctx, `SELECT seqrelid::regclass::text, seqincrement > 0, seqmin, seqmax
		FROM pg_sequence JOIN pg_class c ON c.oid = seqrelid
		WHERE NOT seqcycle AND relpersistence <> 't' AND has_schema_privilege(relnamespace, 'USAGE')
			AND has_sequence_privilege(seqrelid, 'SELECT') AND has_sequence_privilege(seqrelid, 'UPDATE')`) // CollectRows has the error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[sequence])
}

// ReadIssuedNumbers returns the last number of each sequence that has issued one, by name.
func ReadIssuedNumbers(ctx context.Context, conn *pgx.Conn) (map[string]int64, error) {
	sequences, err := listSequences(ctx, conn)
	if err != nil {
		return nil, err
	}

	issued := map[string]int64{}
	for batch := range slices.Chunk(sequences, sequenceBatchSize) {
		queries := ops.Map(batch, func(s sequence) string {
			return "SELECT " + ops.QuoteLiteral(s.Name) + "::text, last_value FROM " + s.Name + " WHERE is_called"
		})
		sql := connect.MarkOwnQuery(strings.Join(queries, " UNION ALL "))
		rows, _ := conn.Query(ctx, sql, pgx.QueryExecModeExec) // CollectMap has the error
		numbers, err := connect.CollectMap[string, int64](rows)
		if err != nil {
			return nil, err
		}
		maps.Copy(issued, numbers)
	}
	return issued, nil
}
