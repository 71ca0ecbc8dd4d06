package ask

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Condition is what a query needs in order to succeed, such as a privilege or a table. A server logs every statement
// that it refuses, so a connection first asks whether the requirements are met, and only then sends the query. It does
// not ask again until the query fails.
type Condition struct {
	SQL     string          // a boolean expression; NULL counts as false
	Refusal *pgconn.PgError // the query's error if it is false: what the server would answer

	OnlyIfOwnerHelps bool // the query also works without it, but the owner's connection gives a better answer
}

// conditionsFor returns the conditions that a connection checks for a query.
func (c *Conn) conditionsFor(q Query) []Condition {
	return slices.DeleteFunc(slices.Clone(q.Requirements), func(condition Condition) bool {
		return condition.OnlyIfOwnerHelps && !c.hasOwnerFallback
	})
}

// requirementsSQL returns the statement that answers with the index of the first false condition, or with NULL. It is
// empty if a query has no conditions.
func (c *Conn) requirementsSQL(q Query) string {
	var cases []string
	for i, condition := range c.conditionsFor(q) {
		cases = append(cases, fmt.Sprintf("WHEN (%s) IS NOT TRUE THEN %d", condition.SQL, i))
	}

	if cases == nil {
		return ""
	}
	return "SELECT CASE " + strings.Join(cases, "\n") + " END"
}

// replaceByRequirements returns the query itself if it is known to meet its requirements. Otherwise it returns a query
// that checks them. If they are met, the attempt repeats the original query.
func (a *attempt) replaceByRequirements(q Query) Query {
	sql := a.requirementsSQL(q)
	if sql == "" || a.metRequirements[sql] {
		return q
	}

	check := newRoutineQuery(sql)
	check.checksRequirementsOf = &q
	return check
}

// handleRequirementsAnswer repeats a query whose requirements are met, and refuses any other.
func (a *attempt) handleRequirementsAnswer(q Query, answer []byte, err error) {
	if err != nil {
		a.receive(q, nil, err)
		return
	}

	conditions := a.conditionsFor(q)
	if i, err := strconv.Atoi(string(answer)); err == nil && i >= 0 && i < len(conditions) {
		a.receive(q, nil, conditions[i].Refusal)
		return
	}
	a.metRequirements[a.requirementsSQL(q)] = true
	a.repeats = append(a.repeats, q)
}

// forgetRequirementsAfter makes the next read check the requirements of a query again, if its error may mean that they
// are no longer met.
func (c *Conn) forgetRequirementsAfter(q Query, err error) {
	timeouts := []string{pgerrcode.QueryCanceled, pgerrcode.LockNotAvailable}
	if err != nil && !slices.Contains(timeouts, connect.SQLState(err)) {
		delete(c.metRequirements, c.requirementsSQL(q))
	}
}
