// Package policy decides who may do what on which database, when, and with whose approval. It does no I/O except reading time
// zone files, and it reads no clock, so that every rule can be tested with a table.
// Read policy.go first, then decide.go.
//
// Everything that is not allowed is refused. Only the first entry that names a database's environment applies.
package policy

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	// Everyone is the group of all full members of the workspace, without guests, bots, deactivated and external people.
	Everyone = "everyone"
	// AnyEnvironment in an entry matches every environment.
	AnyEnvironment = "*"
	// defaultApprovalTimeout is how long a request waits for approvals if the policy does not say that.
	defaultApprovalTimeout = 30 * time.Minute
)

// QueryRows names the rule for /db query. No command has it as its risk: a query is a question, and needs this rule in
// addition to the one for reading.
const QueryRows ops.Risk = "query"

// ExportRows names the rule for the result of a query as a file, which Slack keeps. It is needed in addition to
// QueryRows.
const ExportRows ops.Risk = "export"

// ruleNames returns the rules that an entry can have.
func ruleNames() []ops.Risk { return append(ops.Risks(), QueryRows, ExportRows) }

// IsForQuestions reports whether a rule allows only reading.
func IsForQuestions(risk ops.Risk) bool {
	return risk == ops.RiskRead || risk == QueryRows || risk == ExportRows
}

// Policy has the sections policy and groups of the configuration file.
type Policy struct {
	Entries []Entry
	Groups  map[string]Group
}

// Entry has the rules for some environments. An action is refused if there is no rule for its risk.
type Entry struct {
	Environments []string          // environments of the databases, or "*"
	Rules        map[ops.Risk]Rule // read, query, export, operate, change and destroy
	RestoreInto  ops.Risk          `json:",omitempty" yaml:"restore_into"` // the risk of restoring a backup into a new database; default: operate
	Run          StatementKinds    `json:",omitempty"`                     // statements that /db run may run; default: off
}

// Rule says which groups may request an action, who must approve it, and which other conditions apply.
type Rule struct {
	Allow   []string           // groups that may request it, or everyone
	Approve *RequiredApprovals // nil if nobody has to approve
	Windows *ClosedHours       // when the rule is closed; nil if never
	Private bool               `json:",omitempty"` // only for read: answers are shown only to the person who asked, and cannot be shared

	// These conditions are only for migrations that run SQL, which have the risk change or destroy.
	RequireBackup time.Duration `yaml:"require_backup"` // the greatest age of the newest verified backup; 0 if there is no limit
	// Backup is "before" if dbbot takes and verifies a backup before each migration. By default it does so only if data will be
	// lost, and with "never" not even then.
	Backup string
	// RestorePoint is "before" if the provider creates a restore point first. If it cannot, dbbot takes a backup.
	RestorePoint string `json:",omitempty" yaml:"restore_point"`
}

// BeforeMigration is the value of Backup and RestorePoint that makes dbbot create one in each migration, before it runs
// anything.
const BeforeMigration = "before"

// NoBackup is the value of Backup with which a migration that loses data gets no backup or restore point by default.
const NoBackup = "never"

// RequiredApprovals says how many people of which groups must approve a request, and how soon. The requester's own approval
// never counts. Alone and BreakGlass are exceptions, which are off by default.
type RequiredApprovals struct {
	By         []string      // groups whose members may approve
	Count      int           // how many people must approve
	Within     time.Duration // how long a request waits for approvals; default: half an hour
	Alone      bool          // members of By need no approval for their own requests
	BreakGlass bool          `yaml:"break_glass"` // one member of By may approve alone, with a written reason
	Severe     int           // number of approvals instead of Count if the linter has severe findings; default: Count
}

// ForSeverity returns the approvals for a plan with or without severe findings of the linter. If severe findings require more
// people, nobody may act alone.
func (r *RequiredApprovals) ForSeverity(isSevere bool) *RequiredApprovals {
	if r == nil || !isSevere || r.Severe <= r.Count {
		return r
	}
	stricter := *r
	stricter.Count, stricter.Alone = r.Severe, false
	return &stricter
}

// Group is a set of people, by their ids and by Slack user groups. Names and e-mail addresses do not count.
type Group struct {
	Usergroups []string // ids of Slack user groups, which begin with S
	Users      []string // ids of people, which begin with U or W
}

// Rosters are the members of Slack user groups, by the id of the group.
type Rosters map[string]Roster

// Roster has the members of a user group. It is stale if it is too old or could not be read again. A stale roster never allows
// anything.
type Roster struct {
	Users []string
	Stale bool
}

// UnmarshalYAML decodes an entry. In the file, the risks are on the same level as the environments. Unknown risks are kept, so
// that Validate can report them together with all other faults.
func (e *Entry) UnmarshalYAML(decode func(any) error) error {
	var raw struct {
		Environments []string
		RestoreInto  ops.Risk `yaml:"restore_into"`
		Run          StatementKinds
		Rules        map[string]Rule `yaml:",inline"`
	}
	if err := decode(&raw); err != nil {
		return err
	}
	e.Environments, e.RestoreInto, e.Run = raw.Environments, raw.RestoreInto, raw.Run
	e.Rules = make(map[ops.Risk]Rule, len(raw.Rules))
	for risk, rule := range raw.Rules {
		e.Rules[ops.Risk(risk)] = rule
	}
	return nil
}

// UsergroupIDs lists the ids of all Slack user groups in the policy, sorted and without duplicates.
func (p Policy) UsergroupIDs() []string {
	ids := map[string]bool{}
	for _, group := range p.Groups {
		for _, id := range group.Usergroups {
			ids[id] = true
		}
	}
	return sortedKeys(ids)
}

// findEntry returns the first entry that names the environment, in any case. If another entry spells the name differently, the result
// allows only what both allow. AnyEnvironment does not match a database without an environment, which is refused.
func (p Policy) findEntry(environment string) (entry Entry, isFound bool) {
	if environment == "" {
		return Entry{}, false
	}
	spelling := ""
	for _, e := range p.Entries {
		for _, name := range e.Environments {
			switch {
			case name == AnyEnvironment && !isFound:
				return e, true
			case !strings.EqualFold(name, environment):
			case !isFound:
				entry, isFound, spelling = e, true, name
			case name != spelling:
				entry = mergeStrictest(entry, e)
			}
		}
	}
	return entry, isFound
}

// copyingCommands are the commands whose risk Entry.RestoreInto can change. They change no existing data, but create a second
// copy of it.
var copyingCommands = []string{"restore into", "restore copy"}

// CommandRisk returns the risk of a command on a database: the command's own risk, unless the policy has another one for it.
func (p Policy) CommandRisk(command string, ownRisk ops.Risk, target ops.Target) ops.Risk {
	entry, _ := p.findEntry(target.Environment)
	if entry.RestoreInto != "" && slices.Contains(copyingCommands, command) {
		return entry.RestoreInto
	}
	return ownRisk
}

// Rule returns the rule for a risk on a database, or an empty rule if there is none.
func (p Policy) Rule(risk ops.Risk, target ops.Target) Rule {
	entry, _ := p.findEntry(target.Environment)
	return entry.Rules[risk]
}

// AllowsChanges reports whether the policy allows anybody more than reading.
func (p Policy) AllowsChanges() bool {
	for _, entry := range p.Entries {
		for risk, rule := range entry.Rules {
			if !IsForQuestions(risk) && len(rule.Allow) > 0 {
				return true
			}
		}
	}
	return false
}
