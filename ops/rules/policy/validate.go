package policy

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Fault is a mistake in the configuration file. Path is its position, such as policy[0].change.allow[1] or
// groups.leads.users[0].
type Fault struct{ Path, Value, Problem, Fix string }

func (f Fault) String() string {
	if f.Value == "" {
		return fmt.Sprintf("%s: %s. %s", f.Path, f.Problem, f.Fix)
	}
	return fmt.Sprintf("%s: %q %s. %s", f.Path, f.Value, f.Problem, f.Fix)
}

// Slack's ids of people begin with U or W, and those of user groups with S.
var (
	userIDPattern      = lazyregexp.New(`^[UW][A-Z0-9]{2,}$`)
	usergroupIDPattern = lazyregexp.New(`^S[A-Z0-9]{2,}$`)
)

type validator struct {
	Policy
	faults []Fault
}

func (v *validator) addFault(path, value, problem, fix string) {
	v.faults = append(v.faults, Fault{path, value, problem, fix})
}

// Validate returns all mistakes at once: first those of the groups, then those of the entries in the order of the file. A
// policy without entries is valid, and refuses everything.
func (p Policy) Validate() []Fault {
	v := validator{Policy: p}
	for _, name := range slices.Sorted(maps.Keys(p.Groups)) {
		v.checkGroup("groups."+name, name, p.Groups[name])
	}
	pathByEnvironment := map[string]string{}
	for i, e := range p.Entries {
		path := fmt.Sprintf("policy[%d]", i)
		v.checkEnvironments(path, e, pathByEnvironment)
		v.checkRules(path, e)
	}
	return v.faults
}

func (v *validator) checkGroup(path, name string, g Group) {
	if name == Everyone {
		v.addFault(path, "", "the name everyone is reserved for all full members of the workspace", "Choose another name.")
	}
	if len(g.Users)+len(g.Usergroups) == 0 {
		v.addFault(path, "", "the group is empty", "List users or usergroups, or remove the group.")
	}
	for i, id := range g.Users {
		if !userIDPattern.MatchString(id) {
			v.addFault(fmt.Sprintf("%s.users[%d]", path, i), id, "is not a Slack member id",
				"In Slack, open the profile, then Copy member ID. It begins with U or W.")
		}
	}
	for i, id := range g.Usergroups {
		if !usergroupIDPattern.MatchString(id) {
			v.addFault(fmt.Sprintf("%s.usergroups[%d]", path, i), id, "is not the id of a Slack user group",
				"Copy the id from the end of the group's address in Slack. It begins with S.")
		}
	}
}

// checkEnvironments finds entries without environments, and environments that can never match because an earlier entry names
// them or "*". The author of such an entry believes that it applies.
func (v *validator) checkEnvironments(path string, e Entry, pathByEnvironment map[string]string) {
	if len(e.Environments) == 0 {
		v.addFault(path+".environments", "", "no environment is named", `List the environments, or "*" for all others.`)
	}
	for i, name := range e.Environments {
		namePath := fmt.Sprintf("%s.environments[%d]", path, i)
		if name == "" {
			v.addFault(namePath, "", "the name is empty", `Write the environment's name, or "*".`)
			continue
		}
		for _, earlierName := range []string{name, AnyEnvironment} {
			if earlierPath, isTaken := pathByEnvironment[earlierName]; isTaken {
				v.addFault(namePath, name, "never applies: "+earlierPath+" comes first and includes it",
					"dbbot uses the first entry that matches. Move this entry up or remove it.")
				break
			}
		}
		if _, isTaken := pathByEnvironment[name]; !isTaken {
			pathByEnvironment[name] = path
		}
	}
}

func (v *validator) checkRules(path string, e Entry) {
	isRiskOfChange := e.RestoreInto != ops.RiskRead && slices.Contains(ops.Risks(), e.RestoreInto)
	if e.RestoreInto != "" && !isRiskOfChange {
		v.addFault(path+".restore_into", string(e.RestoreInto), "is not a risk of a change", "Write operate, change or destroy.")
	}
	v.checkStatements(path, e.Run)
	for _, risk := range ruleNames() {
		if rule, found := e.Rules[risk]; found {
			v.checkRule(path+"."+string(risk), risk, rule)
		}
	}
	for _, risk := range slices.Sorted(maps.Keys(e.Rules)) {
		if !slices.Contains(ruleNames(), risk) {
			v.addFault(path+"."+string(risk), string(risk), "is not a risk",
				"The risks are read, query, export, operate, change and destroy.")
		}
	}
}

func (v *validator) checkRule(path string, risk ops.Risk, r Rule) {
	v.checkGroupNames(path+".allow", r.Allow, "nobody is allowed", "List groups or everyone. To allow nobody, remove the rule.")
	v.checkConditions(path, risk, r)
	if r.Approve == nil {
		return
	}
	path += ".approve"
	if IsForQuestions(risk) {
		v.addFault(path, "", "questions need no approval", "Remove approve here, or allow fewer groups.")
	}
	v.checkGroupNames(path+".by", r.Approve.By, "no approvers are named", "List the groups whose members can approve.")
	if r.Approve.Within < 0 {
		v.addFault(path+".within", r.Approve.Within.String(), "is negative", "Write a duration such as 30m.")
	}
	v.checkApprovalExceptions(path, *r.Approve)
	v.checkSevereCount(path+".severe", risk, *r.Approve)
	if r.Approve.Count < 1 {
		v.addFault(path+".count", strconv.Itoa(r.Approve.Count), "must be at least 1", "Write how many people must approve.")
	}
	v.checkEnoughApprovers(path+".count", r.Approve.Count, r.Approve.By)
}

// checkEnoughApprovers finds a number of approvals that is larger than the number of possible approvers.
func (v *validator) checkEnoughApprovers(path string, requiredCount int, approvers []string) {
	people, isKnown := v.countPeople(approvers)
	if isKnown && people > 0 && people < requiredCount {
		v.addFault(path, strconv.Itoa(requiredCount), fmt.Sprintf("is too high: the groups under by have only %d", people),
			"Add people to the groups, or reduce the number.")
	}
}

// checkApprovalExceptions finds exceptions that would make approvals meaningless.
func (v *validator) checkApprovalExceptions(path string, a RequiredApprovals) {
	mayEveryoneApprove := slices.Contains(a.By, Everyone)
	if a.Alone && mayEveryoneApprove {
		v.addFault(path+".alone", "true", "has the effect that nothing needs approval, because everyone can approve",
			"Name the groups under by, or remove approve.")
	}
	if a.BreakGlass && mayEveryoneApprove {
		v.addFault(path+".break_glass", "true", "lets everyone approve their own requests", "Name the groups under by, or remove break_glass.")
	}
}

func (v *validator) checkGroupNames(path string, names []string, emptyProblem, emptyFix string) {
	if len(names) == 0 {
		v.addFault(path, "", emptyProblem, emptyFix)
	}
	for i, name := range names {
		if _, defined := v.Groups[name]; !defined && name != Everyone {
			v.addFault(fmt.Sprintf("%s[%d]", path, i), name, "is not defined under groups", "Define it under groups, or use everyone.")
		}
	}
}

// countPeople counts the members of the groups. The number is unknown for everyone and for Slack user groups, because the file
// does not list their members.
func (p Policy) countPeople(groups []string) (count int, isKnown bool) {
	users := map[string]bool{}
	for _, name := range groups {
		group := p.Groups[name]
		if name == Everyone || len(group.Usergroups) > 0 {
			return 0, false
		}
		for _, id := range group.Users {
			users[id] = true
		}
	}
	return len(users), true
}

// isMigrationRisk reports whether migrations that run SQL can have this risk.
func isMigrationRisk(risk ops.Risk) bool { return risk == ops.RiskChange || risk == ops.RiskDestroy }

// checkConditions finds conditions that do not fit the risk of the rule, or that have no effect.
func (v *validator) checkConditions(path string, risk ops.Risk, r Rule) {
	const fix = "Write it under change or destroy, where migrations are."
	if r.Windows != nil {
		v.checkWindows(path+".windows", risk, *r.Windows)
	}
	if r.Private && risk != ops.RiskRead {
		v.addFault(path+".private", "true", "has no effect here: it is only for answers", "Write it under read.")
	}
	backupPath := path + ".require_backup"
	switch {
	case r.RequireBackup < 0:
		v.addFault(backupPath, r.RequireBackup.String(), "is negative", "Write a duration such as 24h.")
	case r.RequireBackup > 0 && !isMigrationRisk(risk):
		v.addFault(backupPath, r.RequireBackup.String(), "has no effect here: it is only for migrations", fix)
	case r.RequireBackup > 0 && r.Backup == BeforeMigration:
		v.addFault(backupPath, r.RequireBackup.String(), "has no effect with backup: before, which always takes a new backup",
			"Remove one of the two.")
	}
	for _, option := range []struct {
		name, value string
		known       []string
	}{
		{".backup", r.Backup, []string{BeforeMigration, NoBackup}},
		{".restore_point", r.RestorePoint, []string{BeforeMigration}},
	} {
		switch {
		case option.value == "":
		case !slices.Contains(option.known, option.value):
			v.addFault(path+option.name, option.value, "is not a known value", "Write "+strings.Join(option.known, " or ")+", or remove it.")
		case !isMigrationRisk(risk):
			v.addFault(path+option.name, option.value, "has no effect here: it is only for migrations", fix)
		}
	}
}

func (v *validator) checkWindows(path string, risk ops.Risk, w ClosedHours) {
	if IsForQuestions(risk) {
		v.addFault(path, "", "questions are always allowed", "Remove windows here.")
	}
	if _, err := time.LoadLocation(w.Zone); err != nil || w.Zone == "Local" {
		v.addFault(path+".zone", w.Zone, "is not a time zone", "Write a name such as Europe/Berlin, or leave it out for UTC.")
	}
	if len(w.Closed) == 0 {
		v.addFault(path+".closed", "", "no time is closed", `List days and hours such as "Sat" or "Fri 16:00-24:00", or remove windows.`)
	}
	areAllValid := true
	for i, window := range w.Closed {
		if _, err := parseWindow(window); err != nil {
			areAllValid = false
			v.addFault(fmt.Sprintf("%s.closed[%d]", path, i), window, err.Error(),
				`Write it like "Sat", "Fri 16:00-24:00", "Mon-Thu 22:00-06:00", "12:00-13:00", "2026-12-24" or "2026-12-20..2027-01-02".`)
		}
	}
	weekInUTC := ClosedHours{Closed: w.Closed} // every week is the same, so any start and any time zone will do
	_, _, err := weekInUTC.IsClosed(time.Unix(0, 0))
	if areAllValid && errors.Is(err, ErrNeverOpen) {
		v.addFault(path+".closed", "", "closes all hours", "Leave some hours open. To allow nothing, remove the rule.")
	}
}

// checkSevereCount finds a number of approvals for severe findings that nobody can reach, or that changes nothing.
func (v *validator) checkSevereCount(path string, risk ops.Risk, a RequiredApprovals) {
	if a.Severe == 0 {
		return
	}
	value := strconv.Itoa(a.Severe)
	switch {
	case !isMigrationRisk(risk):
		v.addFault(path, value, "has no effect here: only migrations are checked", "Write it under change or destroy.")
	case a.Severe <= a.Count:
		v.addFault(path, value, "has no effect: it must be larger than count", "Write a larger number, or remove it.")
	default:
		v.checkEnoughApprovers(path, a.Severe, a.By)
	}
}
