package postgres

import (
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
	history      []byte
	statementIDs []int64
	uncountedIDs map[int64]bool // a stored map is never changed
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

// skipKnownIDs lets the server send only the calls of known statements, without their long ids.
func (la *lastAnswers) skipKnownIDs(q Query) Query {
	ids, store := la.statementIDs, q.storeAnswer
	q.storeAnswer = func(status *Status, answer []byte, fault *ops.Error) {
		store(status, answer, fault)
		if status.Statements.Fault != nil {
			return
		}

		statements := &status.Statements.Value
		if err := statements.addKnownCalls(ids, la.uncountedIDs, answer); err != nil {
			status.Statements = Reading[Statements]{Fault: unreadableAnswerError(q.fileName, err)}
		}
		la.statementIDs = slices.Collect(maps.Keys(statements.Calls))
		la.uncountedIDs = statements.UncountedIDs
	}
	return q.WithArgs(formatArray(ids))
}

func (s *Statements) addKnownCalls(ids []int64, uncountedIDs map[int64]bool, answer []byte) error {
	var known struct {
		Calls           []*int64 `json:"known_calls"`
		NewUncountedIDs []int64  `json:"uncounted"`
	}
	if err := json.Unmarshal(answer, &known); err != nil {
		return err
	}
	if len(known.Calls) != len(ids) {
		return fmt.Errorf("%d counts for %d statements", len(known.Calls), len(ids))
	}

	if s.Calls == nil {
		s.Calls = map[int64]int64{}
	}
	for i, calls := range known.Calls {
		if calls != nil {
			s.Calls[ids[i]] = *calls
		}
	}

	s.UncountedIDs = map[int64]bool{}
	for id := range s.Calls {
		if uncountedIDs[id] || slices.Contains(known.NewUncountedIDs, id) {
			s.UncountedIDs[id] = true
		}
	}
	return nil
}
