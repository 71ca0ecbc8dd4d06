package postgres

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// lastAnswers has the large parts of the last status. The server still reads them each time, but does not send again
// what dbbot knows, because providers charge for that. It needs no lock, like statusHistory.
type lastAnswers struct {
	history []byte
	callers []Caller
	kinds   map[int64]StatementKind // a stored map is never changed
}

func (d *database) skipKnownFacts(q Query) Query {
	switch {
	case q.readsHistory():
		return d.lastAnswers.skipUnchangedHistory(q)
	case q.fileName == "statements":
		return d.lastAnswers.skipKnownIDs(d.statementCache.skipKnownStatementTexts(q, d.queryRole))
	}
	return q
}

// comparedHistory answers with NULL if its answer has the SHA-256 in $1.
type comparedHistory struct {
	HistoryQuery
	known []byte
}

// Without OFFSET, the server would compute the answer twice.
const comparedHistorySQL = `SELECT CASE
	WHEN encode(sha256(convert_to(answer::text, getdatabaseencoding())), 'hex') <> $1 THEN answer END
	FROM (SELECT * FROM (%s) unchecked OFFSET 0) history (answer)`

func (ch comparedHistory) Statements() []string {
	statements := slices.Clone(ch.HistoryQuery.Statements())
	last := len(statements) - 1
	statements[last] = fmt.Sprintf(comparedHistorySQL, statements[last])
	return statements
}

func (ch comparedHistory) IsOwnerBetter(answer []byte) bool {
	return ch.HistoryQuery.IsOwnerBetter(ch.completeAnswer(answer))
}

func (ch comparedHistory) completeAnswer(answer []byte) []byte {
	if len(answer) == 0 {
		return ch.known
	}
	return answer
}

func (la *lastAnswers) skipUnchangedHistory(q Query) Query {
	history, store := comparedHistory{q.history, la.history}, q.storeAnswer
	q.history = history
	q.storeAnswer = func(status *Status, answer []byte, fault *ops.Error) {
		if fault == nil {
			answer = history.completeAnswer(answer)
			la.history = answer
		}
		store(status, answer, fault)
	}
	return q.WithArgs(fmt.Sprintf("%x", sha256.Sum256(history.known)))
}

// skipKnownIDs lets the server send only the calls of known statements, without their long ids and their roles.
func (la *lastAnswers) skipKnownIDs(q Query) Query {
	callers := la.callers
	store := q.storeAnswer
	q.storeAnswer = func(status *Status, answer []byte, fault *ops.Error) {
		store(status, answer, fault)
		if status.Statements.Fault != nil {
			return
		}

		statements := &status.Statements.Value
		if err := statements.addCalls(callers, la.kinds, answer); err != nil {
			status.Statements = Reading[Statements]{Fault: unreadableAnswerError(q.fileName, err)}
		}
		la.callers = slices.Collect(maps.Keys(statements.CallsByCaller))
		la.kinds = statements.Kinds
	}

	statementIDs := ops.Map(callers, func(c Caller) int64 { return c.StatementID })
	roleIDs := ops.Map(callers, func(c Caller) int64 { return c.RoleID })
	return q.WithArgs(formatArray(statementIDs), formatArray(roleIDs))
}

// addCalls completes the answer of the server with what dbbot knows about the statements.
func (s *Statements) addCalls(known []Caller, knownKinds map[int64]StatementKind, answer []byte) error {
	var sent struct {
		KnownCalls []*int64                `json:"known_calls"`
		NewCalls   [][3]int64              `json:"calls"` // statement, role and calls
		NewRoles   map[int64]string        `json:"roles"`
		NewKinds   map[int64]StatementKind `json:"kinds"`
	}
	if err := json.Unmarshal(answer, &sent); err != nil {
		return err
	}
	if len(sent.KnownCalls) != len(known) {
		return fmt.Errorf("%d counts for %d statements", len(sent.KnownCalls), len(known))
	}

	s.CallsByCaller = map[Caller]int64{}
	for i, calls := range sent.KnownCalls {
		if calls != nil {
			s.CallsByCaller[known[i]] = *calls
		}
	}
	for _, row := range sent.NewCalls {
		caller := Caller{StatementID: row[0], RoleID: row[1], Role: sent.NewRoles[row[1]]}
		s.CallsByCaller[caller] = row[2]
	}

	s.Calls = map[int64]int64{}
	s.Kinds = map[int64]StatementKind{}
	for caller, calls := range s.CallsByCaller {
		id := caller.StatementID
		s.Calls[id] += calls
		if kind := cmp.Or(knownKinds[id], sent.NewKinds[id]); kind != ApplicationStatement {
			s.Kinds[id] = kind
		}
	}
	return nil
}
