package check

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/text/hostvar"

	"github.com/jackc/pgx/v5"
)

// checkChangeAndAuditSettings reports what the configuration says about changes: whether they are possible, and who hears of problems.
func (ic installationChecker) checkChangeAndAuditSettings(_ context.Context, report checkReport) {
	if disabled := ic.ChangesDisabledError(); disabled != nil {
		if ic.HasScheduledBackups() {
			report.addCritical(disabled.Message+" Scheduled backups do not run either.", disabled.Hint)
		} else {
			report.addNote(disabled.Message+" It raises no alarms either.", disabled.Hint)
		}
		return
	}
	report.addOK("the policy allows them, and the signed audit log records every step")
	var withoutChannel []string
	for _, d := range ic.Databases {
		if ic.Channel(d.Name) == "" {
			withoutChannel = append(withoutChannel, d.Name)
		}
	}
	if len(withoutChannel) > 0 {
		checkReport{"channel", report.findings}.addWarning("no channel gets alarms and failed backups of "+strings.Join(withoutChannel, ", "),
			ic.Advisor.Advise(hostvar.Channel, "Set slack.channel, or channel of each database, to a channel's id.")+
				" Then invite dbbot there.")
	}
	auditReport := checkReport{"audit", report.findings}
	if file := ic.CheckpointFile(); file != "" {
		if problem := terminal.ExplainUnreadableFolder(filepath.Dir(file)); problem != "" {
			auditReport.addCritical(problem+", so no checkpoints are stored",
				"Create the folder for the user who runs dbbot, or correct audit.file.")
		}
	} else if ic.Audit.Channel == "" && ic.Slack.Channel == "" {
		auditReport.addWarning("checkpoints are not stored, so nobody can see whether the newest entries were removed",
			"Set audit.channel, or set audit.file to a file on another machine's disk.")
	}
	ic.checkStateKeepsServerAwake(checkReport{"state", report.findings})
}

// checkStateKeepsServerAwake warns if dbbot's own tables keep a server awake that would suspend when idle, since dbbot reads
// them every second.
func (ic installationChecker) checkStateKeepsServerAwake(report checkReport) {
	stateAddress, err := connect.ParseAddress(ic.StateURL())
	if err != nil {
		return
	}
	for _, d := range ic.Databases {
		address, err := connect.ParseAddress(d.URL)
		if err == nil && d.SuspendsWhenIdle() && config.ServerKey(address) == config.ServerKey(stateAddress) {
			report.addWarning("dbbot's own tables are on the server of "+d.Name+". That server never suspends, because dbbot reads them every second",
				"Set state.url to a database on a server that never suspends.")
			return
		}
	}
}

type stateDatabaseFacts struct {
	HasSchema       bool
	HasAudit        bool // true if the audit table exists and the role may read it
	CanCreateTables bool // true if the role may create missing tables
	IsReplica       bool
	IsPooled        bool
	Role            string
	DatabaseName    string
}

const stateDatabaseSQL = `
SELECT s.ready, EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = 'dbbot' AND relname = 'audit'
           AND has_schema_privilege(n.oid, 'USAGE') AND has_table_privilege(c.oid, 'SELECT')),
       CASE WHEN s.ready THEN has_schema_privilege(current_user, 'dbbot', 'CREATE')
            ELSE has_database_privilege(current_database(), 'CREATE') END,
       pg_is_in_recovery(), current_user, current_database()
FROM (SELECT to_regnamespace('dbbot') IS NOT NULL AS ready) s`

func (ic installationChecker) hasStateDatabase() bool {
	return ic.State.URL != "" || ic.ChangesDisabledError() == nil
}

// checkStateDatabase only reads dbbot's own database. serve creates the tables there.
func (ic installationChecker) checkStateDatabase(ctx context.Context, report checkReport) {
	url := ic.StateURL()
	ic.checkConnection(ctx, report, url)
	if (*report.findings)[0].Severity == ops.Critical {
		return
	}
	facts, err := ic.readStateDatabase(ctx, url)
	if err != nil {
		report.addError(err)
		return
	}
	facts.addFindings(report)
	ic.checkOlderState(report, facts)
	address, _ := connect.ParseAddress(url) // it is valid: readStateDatabase has connected with it
	if otherUse, _ := ic.FindLogin(address, address.RoleName()); otherUse != "" {
		fix := "CREATE ROLE dbbot_state LOGIN; CREATE DATABASE dbbot OWNER dbbot_state; \\password dbbot_state"
		if facts.HasSchema {
			fix = strings.Join(strings.Fields(createStateOwnerSQL), " ")
		}
		report.addWarning("its role "+facts.Role+" is also the role of "+otherUse+", so anyone with that password can change dbbot's own tables",
			"Use the role dbbot_state in state.url. To create it, run there as a superuser: "+fix)
	}
}

// createStateOwnerSQL gives dbbot's own tables to a new role that nothing else uses.
const createStateOwnerSQL = `CREATE ROLE dbbot_state LOGIN; DO $$ DECLARE s text; BEGIN FOR s IN
SELECT format('ALTER TABLE %s OWNER TO dbbot_state', oid::regclass) FROM pg_class WHERE relnamespace = 'dbbot'::regnamespace AND relkind = 'r' UNION ALL
SELECT format('ALTER ROUTINE %s OWNER TO dbbot_state', oid::regprocedure) FROM pg_proc WHERE pronamespace = 'dbbot'::regnamespace UNION ALL
SELECT format('ALTER TYPE %s OWNER TO dbbot_state', oid::regtype) FROM pg_type WHERE typnamespace = 'dbbot'::regnamespace AND typtype = 'e'
LOOP EXECUTE s; END LOOP; END $$; ALTER SCHEMA dbbot OWNER TO dbbot_state; \password dbbot_state`

func (ic installationChecker) readStateDatabase(ctx context.Context, url ops.Secret) (facts stateDatabaseFacts, err error) {
	conn, err := connect.Open(ctx, connect.Options{URL: url, DisplayName: "dbbot's own database", URLSetting: "state.url"})
	if err != nil {
		return facts, err
	}
	defer connect.Close(conn)
	err = conn.QueryRow(ctx, stateDatabaseSQL).Scan(
		&facts.HasSchema, &facts.HasAudit, &facts.CanCreateTables, &facts.IsReplica, &facts.Role, &facts.DatabaseName)
	if err != nil {
		return facts, errors.New("the server responds, but a query failed: " + terminal.InnermostErrorMessage(err))
	}
	isDedicated, err := connect.IsDedicatedSession(ctx, conn)
	facts.IsPooled = !isDedicated
	key, keyError := audit.NewKey(ic.Audit.Key) // without a valid key, dbbot refuses changes anyway
	if facts.HasAudit && err == nil && keyError == nil {
		err = storage.CheckAuditKey(ctx, conn, key)
	}
	return facts, err
}

func (facts stateDatabaseFacts) addFindings(report checkReport) {
	switch {
	case facts.IsPooled:
		report.addCritical("state.url leads to a connection pooler, but dbbot's locks need direct sessions",
			"Set state.url to the address of PostgreSQL itself.")
	case facts.IsReplica:
		report.addCritical("the server is a read-only standby", "Set state.url to the primary.")
	case !facts.CanCreateTables:
		report.addCritical("the role "+facts.Role+" cannot create dbbot's tables there",
			fmt.Sprintf("GRANT CREATE ON DATABASE %s TO %s; Or set state.url to another database.",
				pgx.Identifier{facts.DatabaseName}.Sanitize(), pgx.Identifier{facts.Role}.Sanitize()))
	case facts.HasSchema:
		report.addOK("dbbot's tables exist")
	default:
		report.addOK("dbbot creates its tables in the schema dbbot when it first starts")
	}
}
