package databases

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/status/postgres/diagnose"
)

// otherLogin is an address of a database besides the one with which dbbot reads it.
type otherLogin struct {
	url      ops.Secret
	topic    ops.Topic // its id is the first setting with this address
	purposes []string  // of all settings with this address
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
	include := func(url ops.Secret, topic ops.Topic, purpose string) {
		known := slices.IndexFunc(logins, func(login otherLogin) bool { return login.url == url })
		switch {
		case url == "" || url == d.URL:
		case known >= 0:
			logins[known].purposes = append(logins[known].purposes, purpose)
		default:
			logins = append(logins, otherLogin{url: url, topic: topic, purposes: []string{purpose}})
		}
	}

	var backupURLs [2]ops.Secret
	copy(backupURLs[:], d.BackupURLs)

	include(d.MigrateURL, ops.Topic{ID: "migrate_url"}, "changes")
	include(backupURLs[0], ops.Topic{ID: "backup_url"}, "backups")
	include(backupURLs[1], ops.Topic{ID: "restore_url"}, "restores")
	include(d.QueryURL, ops.Topic{ID: "query_url"}, "queries")
	return logins
}

func (o otherLogin) tryAsStep(ctx context.Context, database string) (step diagnose.Step) {
	step.Topic = o.topic
	step.Title = "Login for " + joinPurposes(o.purposes)
	options := connect.Options{URL: o.url, DisplayName: database, URLSetting: o.topic.ID, Application: "dbbot"}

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
