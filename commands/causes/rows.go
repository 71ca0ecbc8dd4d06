package causes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
)

const maxDefinitionRunes = 200

// findTable returns the table that the error most likely means. If there is none, missing says so, unless the error names none.
func (i inquiry) findTable() (_ catalog.Relation, missing evidence, found bool) {
	switch {
	case len(i.catalogue.Relations) > 0:
		return i.catalogue.Relations[0], evidence{}, true
	case i.pasted.Names["table"] != "":
		missing = newEvidence(lacksNames, "There is no table %v.", literalName(i.pasted.Names["table"]))
	case i.pasted.Names["model"] != "":
		missing = newEvidence(lacksNames, "No table is named like the model %v.", answer.LiteralName(i.pasted.Names["model"]))
	}
	return catalog.Relation{}, missing, false
}

// withTable returns a judge that calls judge only if the database has the table of the error.
func withTable(judge func(inquiry, catalog.Relation) evidence) func(inquiry) evidence {
	return func(i inquiry) evidence {
		table, missing, found := i.findTable()
		if !found {
			return missing
		}

		return judge(i, table)
	}
}

func formatDefinition(c catalog.Constraint) answer.Span {
	return answer.LiteralSpan(ops.Printable(c.Definition, maxDefinitionRunes))
}

func (i inquiry) judgeUniqueKey() evidence {
	table, key, found := i.catalogue.FindConstraint(i.pasted)
	if !found {
		if columns := errorcause.SplitNames(i.pasted.Names["columns"]); len(columns) > 0 {
			return newEvidence(lacksNames, "The error names %v, but dbbot did not find its unique index.", listNames(columns))
		}
		return i.judgeConstraint()
	}

	duplicate := newEvidence(hasNames, "%v has %v.", literalName(table.SQLName), formatDefinition(key))
	if len(key.Columns) > 0 {
		duplicate.title = fmt.Sprintf("%s already has a row with this %s",
			plainName(table.SQLName), answer.ShortName(strings.Join(key.Columns, " and ")))
	}

	column, sequence, hasSequence := errorfacts.FindKeySequence(table, key)
	repair := answer.RecommendedStatement(fmt.Sprintf("SELECT setval(%s, (SELECT max(%s) FROM %s));",
		ops.QuoteLiteral(sequence.SQLName), column.SQLName, table.SQLName))
	switch {
	case !hasSequence:
		duplicate.text = answer.Textf("%v No sequence makes this value.", duplicate.text)
	case !i.Facts.Rows.IsRead:
		duplicate.text = answer.Textf("%v dbbot could not check whether the sequence %v is behind.",
			duplicate.text, literalName(sequence.SQLName))
		duplicate.fix = answer.Textf("If it is: %v", repair)
	case i.Facts.Rows.SequenceIsBehind:
		behind := newEvidence(provesCause, "%v gives new rows ids that may already exist. That happens after rows were imported with their ids.",
			literalName(sequence.SQLName))
		behind.title = "The sequence of " + plainName(table.SQLName) + " is behind its rows"
		behind.fix = answer.Textf("Move it past the rows: %v", repair)
		return behind
	default:
		duplicate.text = answer.Textf("%v Its sequence is ahead of all rows now.", duplicate.text)
	}
	return duplicate
}

func (i inquiry) judgeConstraint() evidence {
	name := i.pasted.Names["constraint"]
	table, constraint, found := i.catalogue.FindConstraint(i.pasted)
	switch {
	case found:
		return newEvidence(hasNames, "%v has %v.", literalName(table.SQLName), formatDefinition(constraint))
	case name != "":
		return newEvidence(lacksNames, "There is no constraint %v.", answer.LiteralName(name))
	}
	return evidence{}
}

func (i inquiry) judgeNullable(table catalog.Relation) evidence {
	column, found := errorfacts.FindColumn(table, i.pasted.Names["column"])
	if !found {
		required := ops.Filter(table.Columns, func(c catalog.Column) bool {
			return c.IsNotNull && !c.HasDefault && !c.IsIdentity
		})
		if len(required) == 0 {
			return newEvidence(excluded, "Every required column of %v has a default.", literalName(table.SQLName))
		}
		names := ops.Map(required, func(c catalog.Column) string { return c.Name })
		return newEvidence(excluded, "%v needs values for %v.", literalName(table.SQLName), listNames(names))
	}

	rule := "allows NULL"
	switch {
	case column.IsNotNull && (column.HasDefault || column.IsIdentity):
		rule = "is NOT NULL. It has a default, which an explicit NULL overrides"
	case column.IsNotNull:
		rule = "is NOT NULL, without a default"
	}
	return newEvidence(hasNames, "%v has the type %v and %s.",
		literalName(table.SQLName+"."+column.Name), answer.LiteralName(column.Type), rule)
}

func (i inquiry) judgeLengthLimits(table catalog.Relation) evidence {
	length, _ := strconv.Atoi(i.pasted.Names["length"]) // 0 if the error does not say it
	limited := ops.Filter(table.Columns, func(c catalog.Column) bool {
		return c.MaxLength() > 0 && c.MaxLength() == cmp.Or(length, c.MaxLength())
	})
	if len(limited) == 0 {
		return newEvidence(excluded, "No column of %v has such a limit.", literalName(table.SQLName))
	}

	return newEvidence(hasNames, "%v limits %v.",
		literalName(table.SQLName), listItems(limited, func(c catalog.Column) answer.Text {
			return answer.Textf("%v to %d characters", answer.LiteralName(c.Name), c.MaxLength())
		}))
}

func (i inquiry) judgePrivileges() evidence {
	if i.pasted.Names["schema"] != "" {
		return i.judgeSchema()
	}

	table, missing, found := i.findTable()
	if !found {
		return missing
	}

	rights := groupRightsOfOthers(table)
	if len(rights) == 0 {
		return newEvidence(hasNames, "%v belongs to %v, who has granted nothing on it.",
			literalName(table.SQLName), answer.LiteralName(table.Owner))
	}

	grants := listItems(slices.Sorted(maps.Keys(rights)), func(role string) answer.Text {
		return answer.Textf("%v (%s)", answer.LiteralName(role), strings.Join(rights[role], ", "))
	})
	return newEvidence(hasNames, "%v belongs to %v. Other roles with rights: %v.",
		literalName(table.SQLName), answer.LiteralName(table.Owner), grants)
}

// groupRightsOfOthers returns the rights on rows and sequences by role, without the owner.
func groupRightsOfOthers(table catalog.Relation) map[string][]string {
	shown := []string{"SELECT", "INSERT", "UPDATE", "DELETE", "USAGE"}

	rights := map[string][]string{}
	for _, grant := range table.Grants {
		if grant.Role != table.Owner && slices.Contains(shown, grant.Right) {
			role := nameRole(grant.Role)
			rights[role] = append(rights[role], grant.Right)
		}
	}
	return rights
}

func nameRole(role string) string { return cmp.Or(role, "public") }

func (i inquiry) judgeSchema() evidence {
	name, schemas := answer.LiteralName(i.pasted.Names["schema"]), i.catalogue.Schemas
	switch {
	case name.Text == "":
		return evidence{}
	case len(schemas) == 0:
		return newEvidence(lacksNames, "There is no schema %v.", name)
	case len(schemas[0].Users) == 0:
		return newEvidence(hasNames, "%v exists. Only its owner %v has USAGE on it.",
			name, answer.LiteralName(schemas[0].Owner))
	}
	return newEvidence(hasNames, "%v exists. Besides its owner, these roles have USAGE on it: %v.",
		name, listNames(ops.Map(schemas[0].Users, nameRole)))
}

// sortPolicies puts those for reading first.
func sortPolicies(table catalog.Relation) []catalog.Policy {
	isForReading := func(p catalog.Policy) bool { return p.Command == "SELECT" || p.Command == "ALL" }
	others := slices.DeleteFunc(slices.Clone(table.Policies), isForReading)
	return append(ops.Filter(table.Policies, isForReading), others...)
}

func (i inquiry) judgePolicies(table catalog.Relation) evidence {
	name := literalName(table.SQLName)
	if !table.HasRowSecurity {
		return newEvidence(excluded, "%v has no row security, so no policy hides or refuses rows.", name)
	}
	if len(table.Policies) == 0 {
		closed := newEvidence(hasNames, "%v has row security, but no policy. That refuses all rows to everybody but its owner and roles that bypass it.", name)
		closed.buttons = []answer.Button{command.TableButton(table.SQLName, i.target())}
		return closed
	}

	described := listItems(sortPolicies(table), func(p catalog.Policy) answer.Text {
		roles := answer.JoinFewNames(ops.Map(ops.Map(p.Roles, nameRole), answer.ShortName))
		return answer.Textf("%v (%s for %s)", answer.LiteralName(p.Name), p.Command, roles)
	})
	policies := newEvidence(hasNames, "%v has these policies: %v.", name, described)
	uncovered := ops.Filter([]string{"SELECT", "INSERT", "UPDATE", "DELETE"}, func(sqlCommand string) bool {
		return !slices.ContainsFunc(table.Policies, func(p catalog.Policy) bool {
			return p.Command == sqlCommand || p.Command == "ALL"
		})
	})
	if len(uncovered) > 0 {
		policies.text = answer.Textf("%v None allows %s.", policies.text, strings.Join(uncovered, " or "))
	}
	return policies
}

func (i inquiry) judgePolicyCycle(table catalog.Relation) evidence {
	policy, found := ops.Find(sortPolicies(table), func(p catalog.Policy) bool { return p.CycleTable != "" })
	if !found {
		return newEvidence(excluded,
			"No policy of %v leads back to it through tables now. dbbot did not look into views.",
			literalName(table.SQLName))
	}

	cycle := newEvidence(provesCause, "To check a row, %v queries %v, which applies the table's policies again.",
		answer.LiteralName(policy.Name), literalName(table.SQLName))
	cycle.title = "A policy of " + plainName(table.SQLName) + " reads its own table"
	if policy.CycleTable != table.SQLName {
		cycle.title = fmt.Sprintf("The policies of %s and %s read each other",
			plainName(table.SQLName), plainName(policy.CycleTable))
		cycle.text = answer.Textf("%v queries %v, whose policies lead back to %v.",
			answer.LiteralName(policy.Name), literalName(policy.CycleTable), literalName(table.SQLName))
	}
	return cycle
}
