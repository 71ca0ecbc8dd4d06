package postgres

import (
	"encoding/json"
	"errors"

	"github.com/dbbot/dbbot/ops"
)

// historySection names the query of the migration history in the log.
const historySection = "migrations"

// HistoryQuery reads a migration history. The caller provides it, because this package knows no migration tool. It
// runs in the same round trip as the other queries, and over the owner's connection if necessary.
type HistoryQuery interface {
	// Statements run in one transaction. Only the last one gives the answer.
	Statements() []string
	// IsOwnerBetter reports whether the owner may get another answer than the reading role.
	IsOwnerBetter(answer []byte) bool
	// DecodeForStatus returns the value of Status.MigrationHistory. An *ops.Error is shown to people, and its hint can
	// use grantRead to recommend the right to read a table.
	DecodeForStatus(answer []byte, grantRead func(schema, table string) ops.Text) (any, error)
}

// HistoryQueryInto returns a query that stores the undecoded answer of a HistoryQuery in r.
func HistoryQueryInto(history HistoryQuery, r *Reading[json.RawMessage]) Query {
	store := func(_ *Status, answer []byte, fault *ops.Error) { r.setAnswer(historySection, answer, fault) }
	return Query{fileName: historySection, history: history, storeAnswer: store}
}

func statusHistoryQuery(history HistoryQuery) Query {
	return Query{fileName: historySection, history: history, storeAnswer: func(s *Status, answer []byte, fault *ops.Error) {
		s.MigrationHistory = Reading[any]{Fault: fault}
		if fault == nil {
			s.MigrationHistory = decodeHistory(history, answer, s.Server.Value.User)
		}
	}}
}

func decodeHistory(history HistoryQuery, answer []byte, role string) Reading[any] {
	grantRead := func(schema, table string) ops.Text { return grantReadSQL(schema, table, role) }
	value, err := history.DecodeForStatus(answer, grantRead)

	fault, isExplained := errors.AsType[*ops.Error](err)
	if err != nil && !isExplained {
		fault = unreadableAnswerError(historySection, err)
	}
	return Reading[any]{Value: value, Fault: fault}
}

func (q Query) readsHistory() bool { return q.history != nil }

func (q Query) isOwnerBetter(answer []byte) bool {
	return q.readsHistory() && q.history.IsOwnerBetter(answer)
}

// grantReadSQL returns the statements that let a role read a table. Everybody may use the schema public.
func grantReadSQL(schema, table, role string) ops.Text {
	name := PrintableIdent(schema) + "." + PrintableIdent(table)
	if schema == "public" {
		return ops.SQL(GrantSelectSQL(name, role))
	}
	return ops.SQL(GrantUsageSQL(PrintableIdent(schema), role), GrantSelectSQL(name, role))
}
