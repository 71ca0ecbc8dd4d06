package databases

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/ask"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/diagnose"
)

// otherLogin is an address of a database besides the one with which dbbot reads it.
type otherLogin struct {
	url      ops.Secret
	setting  string   // the first one with this address
	purposes []string // of all settings with this address
}

// diagnoseWithAllLogins adds a step for each other login, if the server has answered.
func diagnoseWithAllLogins(diagnoser *diagnose.Diagnoser, reader *postgres.Reader) ReadFunc[diagnose.Diagnosis] {
	return func(ctx context.Context, name string) diagnose.Diagnosis {
		d := diagnoser.Diagnose(ctx, name)
		database, _, fault := reader.FindDatabase(name)
		hasAnswered := d.Cause == nil || connect.IsLoginRefused(d.Cause)
		if fault != nil || !hasAnswered {
			return d
		}

		ctx, cancel := context.WithTimeout(ctx, cmp.Or(database.AnswerTimeout, ask.DefaultAnswerTimeout))
		defer cancel()
		steps := ops.MapParallel(listOtherLogins(database), func(login otherLogin) diagnose.Step {
			return login.tryAsStep(ctx, name)
		})

		d.Steps = append(d.Steps, steps...)
		d.Took = time.Since(d.At)
		return d
	}
}

// listOtherLogins has each address once, because some providers block all logins after a few failed ones.
func listOtherLogins(d postgres.Database) (logins []otherLogin) {
	add := func(url ops.Secret, setting, purpose string) {
		known := slices.IndexFunc(logins, func(login otherLogin) bool { return login.url == url })
		switch {
		case url == "" || url == d.URL:
		case known >= 0:
			logins[known].purposes = append(logins[known].purposes, purpose)
		default:
			logins = append(logins, otherLogin{url: url, setting: setting, purposes: []string{purpose}})
		}
	}

	var backupURLs [2]ops.Secret
	copy(backupURLs[:], d.BackupURLs)

	add(d.MigrateURL, "migrate_url", "changes")
	add(backupURLs[0], "backup_url", "backups")
	add(backupURLs[1], "restore_url", "restores")
	add(d.QueryURL, "query_url", "queries")
	return logins
}

func (o otherLogin) tryAsStep(ctx context.Context, database string) (step diagnose.Step) {
	step.Topic = ops.Topic{ID: o.setting, Title: "Login for " + joinPurposes(o.purposes)}
	options := connect.Options{URL: o.url, DisplayName: database, URLSetting: o.setting, Application: "dbbot"}

	start := time.Now()
	err := connect.TryLogin(ctx, options)
	step.Took = time.Since(start)
	if err != nil {
		fault := options.ExplainError(err)
		step.Severity = ops.Critical
		step.Summary = strings.TrimSuffix(fault.Message, ".")
		step.Fix = fault.HintText()
		return step
	}

	address, _ := connect.ParseAddress(o.url) // the login has used it
	step.Severity = ops.OK
	step.Summary = "as " + ops.PrintableName(address.RoleName())
	return step
}

func joinPurposes(purposes []string) string {
	last := len(purposes) - 1
	if last == 0 {
		return purposes[0]
	}
	return strings.Join(purposes[:last], ", ") + " and " + purposes[last]
}
