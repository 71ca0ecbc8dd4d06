package lint

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
)

// Rehearsal is what PostgreSQL has shown about a file. The rules do not predict these things. The zero value stands for no rehearsal.
type Rehearsal struct {
	TriedCount     int         // of the file's first statements: PostgreSQL has accepted or refused them
	IsOnRealServer bool        // so the version and the available extensions were the real ones
	HadRealRights  bool        // the file ran as the real role, and all objects had their owners and privileges
	Comparison     *Comparison // of the whole plan; nil unless all files succeeded

	TriedOnLiveRowsCount int      // like TriedCount, on a copy of the real rows
	Effects              *Effects // of the whole plan on that copy; nil if dbbot has not compared its rows
}

// BrokenCodeRule is the rule of a function or trigger that fails after the plan. Only a rehearsal shows that.
const BrokenCodeRule = "broken-code"

// AmbiguousEmbeddingRule is the rule of a second foreign key between tables that Supabase's API joins. It needs a
// rehearsal and recorded statements.
const AmbiguousEmbeddingRule = "ambiguous-embedding"

// OldRuleKeptRule is the rule of a constraint or policy that stays beside its replacement. Only a rehearsal shows that.
const OldRuleKeptRule = "old-rule-kept"

// Comparison is the difference between the catalogues of a rehearsal before and after a plan.
type Comparison struct {
	Before, After schema.Facts // who can access what; zero if the copy lacks roles
	access.Traffic

	// Findings are about dropped values, broken calls and triggers, enums, sequences and views. They have no position yet.
	Findings      []Finding
	LostIndexes   []LostIndex
	FilledColumns []string // as "public.orders.note": a default, a trigger or all live INSERTs give them a value
	UnnamedDrops  []string // objects that are gone although no statement names them, for example "policy orders.own"

	OmittedColumns  []OmittedColumn
	ReplacedIndexes []string // keys of the dropped indexes whose work others do

	BrokenNamedCalls []string // those of the broken functions that also fail for callers who name the arguments

	// FunctionCallers has the IDs of the live statements that name each dropped function. It is empty if some
	// statements are unknown.
	FunctionCallers map[string][]int64
}

// OmittedColumn is a newly required column that some recorded INSERTs leave out.
type OmittedColumn struct {
	Key                     string // as in FilledColumns
	OmittingIDs, FillingIDs []int64
}

// StillWorks reports whether a required column gets a value in each INSERT. Without a table, it reports whether all old calls of a
// function work. It returns false without a name, and if c is nil.
func (c *Comparison) StillWorks(table, name string) bool {
	switch {
	case c == nil || name == "":
		return false
	case table == "":
		return !slices.ContainsFunc(c.Findings, func(f Finding) bool { return f.Rule == "function-dropped" && f.Name == name })
	}
	return slices.Contains(c.FilledColumns, table+"."+name)
}

// reportsCallsOf reports whether an object of UnnamedDrops is a function whose failing calls have their own finding.
func (c *Comparison) reportsCallsOf(object string) bool {
	return slices.ContainsFunc(c.BrokenNamedCalls, func(name string) bool {
		return strings.HasPrefix(object, "function "+name+"(") && !access.IsCalledInDatabase(name, c.Before)
	})
}

// addRefusal adds PostgreSQL's refusal to the findings, unless a rule has explained it already.
func (p ParsedStep) addRefusal(findings []Finding) []Finding {
	isExplanation := func(f Finding) bool {
		r, _ := findRule(f.Rule)
		return f.Statement == p.Refusal.Statement && f.Level == Severe && r.harm == Fails && !r.dependsOnSize
	}
	if p.Refusal == nil || slices.ContainsFunc(findings, isExplanation) {
		return findings
	}

	refusal := *p.Refusal
	refusal.Rule = "does-not-fit"
	return slices.Insert(findings, 0, refusal)
}

// wasTried is false for an extension that the rehearsal has replaced, which the server may lack or refuse.
func (j *judgedStatement) wasTried() bool {
	return j.index < j.file.Rehearsal.TriedCount && !standin.Exists(j.Node.GetCreateExtensionStmt().GetExtname())
}

func (j *judgedStatement) wasTriedOnLiveRows() bool {
	return j.index < j.file.Rehearsal.TriedOnLiveRowsCount
}

func (j *judgedStatement) wasTriedOnRealServer() bool {
	return j.wasTried() && j.file.Rehearsal.IsOnRealServer
}

func (j *judgedStatement) wasTriedWithRealRights() bool {
	return j.wasTried() && j.file.Rehearsal.HadRealRights
}

func (j *judgedStatement) wasCompared() bool { return j.file.Rehearsal.Comparison != nil }

// areLiveStatementsKnown reports whether the rehearsal knew all statements of the application.
func (j *judgedStatement) areLiveStatementsKnown() bool {
	return j.wasCompared() && len(j.file.Rehearsal.Comparison.ActiveRoles) > 0
}
