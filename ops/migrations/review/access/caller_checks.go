package access

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// functionBodies has the bodies of the application's functions without their comments, by the name of the function.
type functionBodies map[string][]string

func listFunctionBodies(c schema.Catalogue) functionBodies {
	bodies := functionBodies{}
	for _, key := range c.ListKeys("function ") {
		_, qualifiedName, _ := schema.SplitObjectKey(key)
		if schemaName, name := schema.SplitKey(qualifiedName); !ownership.IsServiceDataSchema(schemaName) {
			a, _ := c.Find(key)
			bodies[name] = append(bodies[name], sqltree.RemoveComments(a.Function.Body))
		}
	}
	return bodies
}

var (
	// asksWhoCalls matches the ways in which code finds out who runs it.
	asksWhoCalls = lazyregexp.New(`(?i)auth"?\."?(?:uid|jwt|role|email)"?\s*\(|request\.jwt|` +
		`\b(?:session_user|current_setting|has_\w+_privilege|pg_has_role)\b`)
	word         = lazyregexp.New(`\w+`)
	functionCall = lazyregexp.New(`(\w+)"?\s*\(`)
	changesRows  = lazyregexp.New(`(?i)\b(?:insert\s+into|delete\s+from|update(?:\s+\S+){1,3}\s+set)\s`)
	raisesError  = lazyregexp.New(`(?i)\braise\s+(?:exception|sqlstate|using|')`)
)

// listCalledNames returns the words before an opening bracket, so it may have more than functions.
func listCalledNames(code string) (names []string) {
	for _, match := range functionCall.FindAllStringSubmatch(code, -1) {
		names = append(names, match[1], strings.ToLower(match[1]))
	}
	return ops.SortedUnique(names)
}

// findCallerChecks returns the names of the functions that tell who calls, or refuse some callers: is_admin(), and the functions
// that use it. A function that writes and raises no error is none of them, because it may only record the caller.
func (bodies functionBodies) findCallerChecks() map[string]bool {
	isCheck, usersByName := map[string]bool{}, map[string][]string{}
	onlyWrites := func(body string) bool { return changesRows.MatchString(body) && !raisesError.MatchString(body) }

	var found []string
	for name, overloads := range bodies {
		if slices.ContainsFunc(overloads, onlyWrites) {
			continue
		}

		code := strings.Join(overloads, "\n")
		if asksWhoCalls.MatchString(code) {
			found = append(found, name)
		}
		for _, called := range listCalledNames(code) {
			usersByName[called] = append(usersByName[called], name)
		}
	}

	for ; len(found) > 0; found = found[1:] {
		if name := found[0]; !isCheck[name] {
			isCheck[name] = true
			found = append(found, usersByName[name]...)
		}
	}
	return isCheck
}

// callsCallerCheck reports whether a function leaves it to another one to find out who calls. An overload does not count.
func (r *review) callsCallerCheck(key, body string) bool {
	return slices.ContainsFunc(listCalledNames(sqltree.RemoveComments(body)), func(name string) bool {
		return r.callerChecks()[name] && !strings.Contains(key, "."+name+"(")
	})
}

// listWordsOfRowLookups returns the words of the functions that get a column from a condition, and read its table themselves.
func (bodies functionBodies) listWordsOfRowLookups(condition *pg.Node, table string) (words []string) {
	sqltree.Walk(condition, func(n *pg.Node) {
		for _, body := range bodies[sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname())] {
			if own := word.FindAllString(body, -1); slices.Contains(own, table) && len(sqltree.ReferencedColumns(n)) > 0 {
				words = append(words, own...)
			}
		}
	})
	return words
}

// selectsRowsOfCaller reports whether each part of a query has a condition that depends on who calls, like that of a policy.
func (r *review) selectsRowsOfCaller(query *pg.SelectStmt) bool {
	if query.GetLarg() != nil {
		return r.selectsRowsOfCaller(query.GetLarg()) && r.selectsRowsOfCaller(query.GetRarg())
	}

	conditions := sqltree.Conjuncts(query.GetWhereClause())
	for _, from := range query.GetFromClause() {
		for join := from.GetJoinExpr(); join != nil; join = join.GetLarg().GetJoinExpr() {
			if join.GetJointype() == pg.JoinType_JOIN_INNER {
				conditions = append(conditions, sqltree.Conjuncts(join.GetQuals())...)
			}
		}
	}

	return slices.ContainsFunc(conditions, func(condition *pg.Node) bool {
		return !canHoldWithout(condition, r.identifiesCaller) && countNodes(condition, isNegation) == 0
	})
}

// identifiesCaller is false for auth.uid() IS NOT NULL and for auth.role(), which are the same for all users.
func (r *review) identifiesCaller(n *pg.Node) bool {
	if name := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname()); name != "" {
		return r.callerChecks()[name]
	}

	return sqltree.UnqualifiedName(n.GetAExpr().GetName()) == "=" && countNodes(n, isCallersID) > 0
}

// IsCalledInDatabase reports whether a policy or another function calls a function.
func IsCalledInDatabase(name string, f schema.Facts) bool {
	callsIt := func(code string) bool {
		return strings.Contains(strings.ToLower(code), strings.ToLower(name)) &&
			slices.Contains(listCalledNames(sqltree.RemoveComments(code)), name)
	}

	for key, o := range f.Objects {
		if !strings.Contains(key, "."+name+"(") && callsIt(o.Function.Body) {
			return true
		}
	}
	for _, t := range f.Tables {
		if slices.ContainsFunc(ops.Map(t.Policies, func(p schema.Policy) string { return p.Using + " " + p.Check }), callsIt) {
			return true
		}
	}
	return false
}
