package lint

import (
	"cmp"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// firedTrigger is a trigger of an existing table that a statement of the plan fires.
type firedTrigger struct {
	name, table string
	statement   int // index in the statements of the plan
}

// checkFiredTriggers names the triggers of a change of rows, unless a rehearsal has shown what they do.
func checkFiredTriggers(s *judgedStatement) {
	key, _ := locking.ChangedTable(s.Node, s.schema.Facts)
	if key == "" {
		return
	}

	names := s.listFiredTriggers(key)
	for _, name := range names {
		s.plan.firedTriggers = append(s.plan.firedTriggers, firedTrigger{name, key, len(s.plan.statements)})
	}
	if seen := s.file.Rehearsal.Effects; len(names) == 0 || (seen != nil && !seen.LacksOverwrites) {
		return
	}

	rows := s.estimateChangedRows(key)
	if s.Node.GetInsertStmt() == nil { // without statistics, the planner assumes ten full pages
		rows = min(rows, s.schema.TableWithPartitions(key).RowCount())
	}
	if rows == 0 {
		return
	}

	f := Finding{Table: key}
	if rows < minRowsForFullUpdate {
		f.Level = Note
	}
	s.addRelevantFinding(f.withMessage("The change of about %s of %s fires the %s %s.", schema.FormatRows(rows),
		schema.DisplayName(key), ops.Plural(len(names), "trigger", "triggers"), ops.JoinNames(names, len(names))))
}

// listFiredTriggers omits those that earlier statements have dropped or disabled.
func (j *judgedStatement) listFiredTriggers(key string) (names []string) {
	for _, trigger := range j.schema.Tables[key].Triggers {
		if j.firesTrigger(key, trigger) && !j.hasTurnedOff(key, trigger.Name) {
			names = append(names, trigger.Name)
		}
	}
	return names
}

func (j *judgedStatement) firesTrigger(key string, trigger catalog.ActiveTrigger) bool {
	return slices.ContainsFunc(effects.OfTree(j.Node), func(e effects.Effect) bool {
		hasColumn := !e.Is(effects.Update) || len(trigger.Columns) == 0 || slices.Contains(trigger.Columns, e.Name)
		hasEvent := slices.Contains(trigger.Events, triggerEvents[e.Action])
		return hasColumn && hasEvent && j.schema.KeyOfRelation(e.Table) == key
	})
}

var triggerEvents = map[effects.Action]string{
	effects.Insert:   "INSERT",
	effects.Update:   "UPDATE",
	effects.Delete:   "DELETE",
	effects.Truncate: "DELETE", // as the facts have it
}

func maySwitchTrigger(n *pg.Node) bool {
	return n.GetCreateTrigStmt() != nil || n.GetDropStmt() != nil || n.GetAlterTableStmt() != nil ||
		n.GetVariableSetStmt() != nil
}

// hasTurnedOff reports whether the plan has dropped or disabled a trigger, and has not brought it back.
func (j *judgedStatement) hasTurnedOff(key, trigger string) bool {
	isOff, isReplica := false, false
	for _, s := range j.plan.triggerSwitches {
		if isOn, changesIt := findTriggerSwitch(j.schema, s, key, trigger); changesIt {
			isOff = !isOn
		}

		setting := s.Node.GetVariableSetStmt()
		if s.Step == j.plan.step && strings.EqualFold(setting.GetName(), "session_replication_role") {
			values := ops.Map(setting.GetArgs(), sqltree.StringConstant)
			isReplica = strings.EqualFold(cmp.Or(values...), "replica")
		}
	}
	return isOff || isReplica
}

// findTriggerSwitch reports whether a statement turns a trigger on or off.
func findTriggerSwitch(state *schema.State, s access.Statement, key, trigger string) (isOn, changesIt bool) {
	for _, e := range effects.OfTree(s.Node) {
		name := e.Command.GetName() // ALL and USER have none
		switch {
		case state.KeyOfRelation(e.Table) != key, name != "" && name != trigger:
		case e.Object == effects.Trigger:
			return e.Is(effects.Create), e.Name == trigger
		case slices.Contains(enablingCommands, e.Command.GetSubtype()):
			isOn, changesIt = true, true
		case slices.Contains(disablingCommands, e.Command.GetSubtype()):
			isOn, changesIt = false, true
		}
	}
	return isOn, changesIt
}

var (
	enablingCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_EnableTrig, pg.AlterTableType_AT_EnableAlwaysTrig,
		pg.AlterTableType_AT_EnableTrigAll, pg.AlterTableType_AT_EnableTrigUser,
	}
	disablingCommands = []pg.AlterTableType{
		pg.AlterTableType_AT_DisableTrig, pg.AlterTableType_AT_EnableReplicaTrig,
		pg.AlterTableType_AT_DisableTrigAll, pg.AlterTableType_AT_DisableTrigUser,
	}
)
