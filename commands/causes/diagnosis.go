// Package causes explains a pasted error with the facts of the databases: what dbbot found there, and what it excluded. It
// does no I/O. Start with diagnosis.go. checks.go lists the facts, and short.go writes the answer.
package causes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
)

// Diagnosis is what the databases say about an error.
type Diagnosis struct {
	pasted    errorcause.Error
	databases []Database
	groups    []evidenceGroup // the most telling first
}

// evidenceGroup has the databases that gave the same evidence. Its title and buttons are for the first of them.
type evidenceGroup struct {
	evidence
	databases []Database
}

// Diagnose checks the fact that belongs to a known error in each database.
func Diagnose(asker command.Asker, pasted errorcause.Error, databases []Database) Diagnosis {
	d := Diagnosis{pasted: pasted, databases: databases}

	inquiries := ops.Map(databases, func(database Database) inquiry {
		return inquiry{Database: database, pasted: pasted, asker: asker, catalogue: database.Facts.Catalogue.Value}
	})
	if atHost := ops.Filter(inquiries, inquiry.usesNamedHost); len(atHost) > 0 {
		inquiries = atHost
	}

	// Most errors that people paste come from production, so it wins if the evidence does not decide.
	slices.SortStableFunc(inquiries, func(a, b inquiry) int { return rankEnvironment(a.target()) - rankEnvironment(b.target()) })

	check, byServer := checkTable[pasted.Check], map[string]evidence{}
	for _, i := range inquiries {
		found, isShared := byServer[i.Status.ServerAddress]
		if !isShared {
			found = check.gather(i)
		}
		if check.isAboutServer && found.weight == excluded {
			byServer[i.Status.ServerAddress] = found
		}
		d.addEvidence(i.Database, i.addRecentMigration(i.addOpenProblem(found)))
	}

	slices.SortStableFunc(d.groups, func(a, b evidenceGroup) int { return cmp.Compare(b.weight, a.weight) })
	return d
}

func rankEnvironment(target ops.Target) int {
	if strings.HasPrefix(strings.ToLower(target.Environment), "prod") {
		return 0
	}
	return 1
}

func (d *Diagnosis) addEvidence(database Database, found evidence) {
	index := slices.IndexFunc(d.groups, func(g evidenceGroup) bool { return g.weight == found.weight && g.text.String() == found.text.String() })
	if index < 0 {
		d.groups = append(d.groups, evidenceGroup{found, []Database{database}})
		return
	}
	d.groups[index].databases = append(d.groups[index].databases, database)
}

// best returns the evidence that the answer is about. It is empty without databases.
func (d Diagnosis) best() evidenceGroup {
	if len(d.groups) == 0 {
		return evidenceGroup{}
	}
	return d.groups[0]
}

// FindDatabase returns the database that the answer is about. found is false if the evidence fits several equally well.
func (d Diagnosis) FindDatabase() (_ Database, found bool) {
	best := d.best()
	if len(best.databases) == 0 {
		return Database{}, false
	}

	hasRival := len(best.databases) > 1 || len(d.groups) > 1 && d.groups[1].weight == best.weight
	return best.databases[0], !hasRival || best.weight >= fitsError
}

// IsRelated reports whether problems of the status on a topic belong to the error.
func (d Diagnosis) IsRelated(topicID string) bool {
	return isAbout(topicID, checkTable[d.pasted.Check].topics)
}

// Cause is the explanation in one line.
func (d Diagnosis) Cause() answer.Text {
	return answer.JoinTexts(" ", answer.Textf("%s.", d.title()), d.lead())
}

func (d Diagnosis) title() string {
	return cmp.Or(d.best().title, fillTemplate(d.pasted.Title, d.pasted).String())
}

// lead says what the title leaves open: the possible causes, or the error itself if the title is about something else.
func (d Diagnosis) lead() answer.Text {
	switch best := d.best(); {
	case best.title == "":
		return answer.JoinTexts(" ", d.describeInnerError(), fillTemplate(d.pasted.Remark, d.pasted), d.listPossibleCauses())
	case best.isIndirect:
		return answer.Textf("%v.", fillTemplate(d.pasted.Title, d.pasted))
	}
	return nil
}

func (d Diagnosis) listPossibleCauses() answer.Text {
	if d.pasted.Causes == "" {
		return nil
	}
	return answer.Textf("Possible causes: %v", fillTemplate(d.pasted.Causes, d.pasted))
}

// describeInnerError names the failed migration and its error, as far as the pasted text has them.
func (d Diagnosis) describeInnerError() (text answer.Text) {
	if name := d.pasted.Names["migration"]; name != "" {
		text = answer.Textf("It is %v.", answer.LiteralName(name))
	}
	if inner := d.pasted.Inner; inner != nil {
		text = answer.JoinTexts(" ", text, answer.Textf("%v.", fillTemplate(inner.Title, *inner)))
	}
	return text
}

// FixLines say what to do.
func (d Diagnosis) FixLines() []answer.Text {
	best := d.best()
	switch {
	case best.fix != nil:
		return append(slices.Clone(best.lines), best.fix)
	case best.lines != nil:
		return best.lines
	}
	return []answer.Text{fillTemplate(d.pasted.Fix, d.pasted)}
}

// EvidenceLines say what dbbot found, with one line for all databases that have the same facts.
func (d Diagnosis) EvidenceLines() []answer.Text {
	return answer.NonEmptyTexts(ops.Map(d.groups, d.formatEvidence)...)
}

func (d Diagnosis) formatEvidence(group evidenceGroup) answer.Text {
	if len(d.databases) == 1 || group.text == nil {
		return group.text
	}
	return answer.Textf("%v %v", answer.StrongSpan(joinDatabaseNames(group.databases)+":"), group.text)
}

func joinDatabaseNames(databases []Database) string {
	const maxNames = 3

	if len(databases) > maxNames {
		return ops.FormatCount(len(databases), "database")
	}
	return strings.Join(ops.Map(databases, func(d Database) string { return answer.ShortName(d.Status.Target.Database) }), ", ")
}
