package ask

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/inspect"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/prompt"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// chooseEnvironment accepts the beginning of a name.
func chooseEnvironment(p prompt.Prompter, current string) string {
	complete := func(answer string) string {
		for _, environment := range []string{wish.Production, wish.Staging, wish.Development} {
			if answer != "" && strings.HasPrefix(environment, strings.ToLower(answer)) {
				return environment
			}
		}
		return ""
	}

	question := "Which environment: production, staging or development? (Enter: " + current + ")"
	answer := p.AskUntilValid(question, func(answer string) string {
		if complete(answer) == "" {
			return "Type one of the three. For another name, run dbbot init --environment NAME."
		}
		return ""
	})
	return cmp.Or(complete(answer), current)
}

// ChooseBackupStore repeats the question for answers like “no”, and for ~/backups, which only a shell understands.
func ChooseBackupStore(p prompt.Prompter) string {
	const question = "Give a folder's full path, or a bucket: s3://bucket/path, gs://… or azblob://…\n" +
		"Where do you want to store backups? (Enter: decide later)"
	return p.AskUntilValid(question, func(store string) string {
		if store[0] == '~' || !strings.Contains(store, "/") {
			return "Begin a folder with /, as in /var/backups/dbbot. For no backups, only press Enter."
		}
		return ""
	})
}

func chooseSchedule(p prompt.Prompter, current wish.Schedule) wish.Schedule {
	const maxKeptCount = 1000
	return wish.Schedule{
		Hour:        p.AskForNumber("At which hour, in UTC?", current.Hour, 0, 23),
		DailyCount:  p.AskForNumber("How many daily backups to keep?", current.DailyCount, 1, maxKeptCount),
		WeeklyCount: p.AskForNumber("How many weekly backups to keep?", current.WeeklyCount, 0, maxKeptCount),
	}
}

func ChooseHealthEndpoints(p prompt.Prompter, database string) []string {
	question := "An endpoint has an address such as https://shop.example.com/api/health.\n" +
		"The health endpoint of " + database + "'s application (Enter: none)"

	answer := p.AskUntilValid(question, func(answer string) string {
		for _, endpoint := range prompt.SplitList(prompt.UnwrapPastedValue(answer)) {
			address, err := url.Parse(endpoint)
			if err != nil || address.Host == "" || (address.Scheme != "https" && address.Scheme != "http") {
				return "Begin the address with https:// or http://. For no endpoint, only press Enter."
			}
		}
		return ""
	})
	return prompt.SplitList(prompt.UnwrapPastedValue(answer))
}

// ChooseAuditKey returns the key that signs the audit record. If the database already has dbbot's tables, the key must
// be the one with which they began.
func ChooseAuditKey(ctx context.Context, p prompt.Prompter, owner wish.Login) (string, error) {
	if given, err := terminal.ReadSecretVariable(p.Process, hostvar.AuditKey); given != "" || err != nil {
		return given.Reveal(), err
	}
	hasAuditLog, err := inspect.HasAuditLog(ctx, owner)
	if err != nil || !hasAuditLog {
		return rand.Text() + rand.Text(), err
	}

	for {
		answer := p.ReadSecret("Another dbbot has its tables in this database. " +
			"Type its key, which is in its file credentials/DBBOT_AUDIT_KEY:")
		if answer == "" {
			return "", terminal.NewUsageError(
				"This database has the audit log of another dbbot, which needs its own key.",
				"Set DBBOT_AUDIT_KEY to that key. If nobody uses that dbbot any more, you can run "+
					"DROP SCHEMA dbbot CASCADE; and start again. That deletes all its records for good: "+
					"the audit log, requests, schedules, alarms and what it needs for Undo.")
		}
		err := inspect.TryAuditKey(ctx, owner, answer)
		if err == nil {
			return answer.Reveal(), nil
		}
		p.PrintError(err)
	}
}

// providerDatabaseNames are the same in each project at Neon and Supabase.
var providerDatabaseNames = []string{"neondb", "postgres"}

// SuggestName returns the name of the database, or that of the repository in place of one that says nothing. A start
// from variables keeps the database's name, which must find the same backups after the loss of a volume.
// A taken name gets a number only if somebody sees it, because the database may be a configured one that has moved.
func SuggestName(p prompt.Prompter, s plan.State, owner wish.Login, migrations planner.Folder) string {
	name := config.SuggestDatabaseName(owner.URL)
	if migrations.Repository != nil && slices.Contains(providerDatabaseNames, name) && !s.IsUnattended {
		ofRepository := strings.ToLower(strings.TrimSuffix(path.Base(migrations.Repository.Address()), ".git"))
		if config.IsTypeableName(ofRepository) {
			name = ofRepository
		}
	}

	if !p.IsInteractive() {
		return name
	}
	return s.FindFreeName(name)
}

// ConfirmRename asks, or says why the database keeps its name. The flag also adds a database, so people may only have
// forgotten to give its address.
func ConfirmRename(p prompt.Prompter, s plan.State, d config.Database, name string) bool {
	p.Printf("This connection string belongs to %s. To add another database, change DATABASE_URL.\n", d.Name)

	obstacle := s.FindNameProblem(name)
	switch {
	case d.Backup != nil:
		obstacle = "Its backups are stored under that name, and dbbot would no longer find them. " +
			"If you do not need them, edit " + s.ConfigPath() + "."
	case !p.IsInteractive():
		obstacle = "To rename it, run this at a terminal."
	}
	if obstacle != "" {
		p.Println(d.Name + " keeps its name. " + obstacle)
		return false
	}

	return p.AskNoYes("Requests and trends stay under the old name, so open requests and Undo stop working.\n" +
		"Rename " + d.Name + " to " + name + "?")
}

// ConfirmMove returns an error unless somebody agrees.
func ConfirmMove(p prompt.Prompter, s plan.State, d wish.Database, old wish.Login) error {
	question := fmt.Sprintf("%s is now %s, port %d.\nUse %s, port %d, for it from now on? No data is copied.",
		d.Name, old.Describe(), old.Port, d.Owner.Describe(), d.Owner.Port)
	if s.IsUnattended || p.AskNoYes(question) {
		return nil
	}
	return terminal.NewUsageError(d.Name+" keeps its connection string.",
		"To add another database, choose another name with --name.")
}

// DecideOnRoles asks who runs the statements, unless the summary or another question has decided that.
func DecideOnRoles(p prompt.Prompter, s plan.State, d wish.Database, roles plan.Roles) wish.RoleDecision {
	switch {
	case d.Roles != wish.RolesUndecided || !roles.HasStatements():
		return d.Roles
	case s.IsUnattended || p.AskYesNo(roles.DescribeBorrowedRole()+roles.DescribeStatements(d.Owner)+"?"):
		return wish.RolesCreatedNow
	}
	return wish.RolesWrittenToScript
}

// ConfirmPasswords returns the roles only after a yes. An unencrypted backup restores roles without passwords, but
// they may also belong to another installation.
func ConfirmPasswords(p prompt.Prompter, refusingRoles []string) []string {
	question := "These roles exist there, but refuse dbbot's passwords: " + strings.Join(refusingRoles, ", ") + ".\n" +
		"Set their passwords? Answer yes after a restore, and no if another dbbot uses them."
	if len(refusingRoles) == 0 || !p.AskNoYes(question) {
		return nil
	}
	return refusingRoles
}
