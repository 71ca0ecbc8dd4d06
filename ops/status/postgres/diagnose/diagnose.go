// Package diagnose finds out why a database cannot be reached. It connects anew and checks each step, from the address to
// the rights of the role. Read diagnose.go first.
package diagnose

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// Diagnoser diagnoses the databases of a Reader, and addresses that people type.
type Diagnoser struct {
	reader *postgres.Reader
	log    *slog.Logger
}

func New(reader *postgres.Reader, log *slog.Logger) *Diagnoser {
	return &Diagnoser{reader: reader, log: log}
}

type Diagnosis struct {
	Target ops.Target
	At     time.Time
	Took   time.Duration
	Steps  []Step     // up to and including the first one that fails
	Cause  *ops.Error // why the database cannot be reached, and the fix; nil if nothing is wrong
}

// Step is the finding of one step, such as DNS or Login.
type Step struct {
	ops.Finding
	Took time.Duration
}

// Diagnose connects to a database anew, step by step, and says which step fails. It never fails itself, and never takes longer
// than the answer timeout or ctx.
func (d *Diagnoser) Diagnose(ctx context.Context, name string) Diagnosis {
	database, conns, fault := d.reader.FindDatabase(name)
	if fault != nil {
		return Diagnosis{Target: ops.Target{Database: name}, At: time.Now(), Cause: fault}
	}

	return runDiagnosis(ctx, database.Target, conns.Reader, func(ctx context.Context, run *diagnosisRun) {
		run.readsMigrations = database.History != nil && conns.Owner == nil
		run.history = database.HistoryTable
		if run.checkNetwork(ctx) {
			run.checkLoginAndSession(ctx, database.Thresholds)
		}
	})
}

// runDiagnosis runs check with a new connection. A connection that is open already may work long after the server has
// stopped accepting new ones. The steps that were finished within the answer timeout are shown.
func runDiagnosis(ctx context.Context, target ops.Target, l *ask.Conn, check func(context.Context, *diagnosisRun)) Diagnosis {
	ctx, cancel := context.WithTimeout(ctx, l.Config.AnswerTimeout)
	defer cancel()
	start := time.Now()
	run := &diagnosisRun{Conn: l.CloneUnconnected()}
	check(ctx, run)
	return Diagnosis{Target: target, At: start, Took: time.Since(start), Steps: run.steps, Cause: run.cause}
}

type diagnosisRun struct {
	*ask.Conn
	readsMigrations bool // the connection must also be able to read the migration history
	history         toolhistory.TableName
	steps           []Step
	cause           *ops.Error
}

// runStep runs one check, appends its finding to the steps and reports whether the diagnosis can go on. It explains the
// check's error in the same words as the rest of dbbot.
func (d *diagnosisRun) runStep(topic ops.Topic, check func(*ops.Finding) error) (succeeded bool) {
	start := time.Now()
	finding := ops.Finding{Topic: topic, Severity: ops.OK}
	err := check(&finding)
	if err != nil {
		fault, isExplained := errors.AsType[*ops.Error](err)
		if !isExplained {
			fault = d.ExplainError(err)
		}
		d.failStep(&finding, fault)
	}
	d.steps = append(d.steps, Step{Finding: finding, Took: time.Since(start)})
	return err == nil
}

func (d *diagnosisRun) failStep(f *ops.Finding, fault *ops.Error) {
	d.cause = fault
	f.Severity, f.Summary, f.Fix = ops.Critical, cmp.Or(f.Summary, "failed at this step"), fault.HintText()
}

// stepByRefusal names the step that fails for each code with which a server refuses a connection. All other codes belong
// to the step Login.
var stepByRefusal = map[string]ops.Topic{
	pgerrcode.InvalidCatalogName:    databaseStep,
	pgerrcode.InsufficientPrivilege: rightsStep,
	pgerrcode.TooManyConnections:    connectionsStep,
	errorcause.PoolerLimitReached:   connectionsStep,
	errorcause.RoleLimitReached:     connectionsStep,
	errorcause.DatabaseLimitReached: connectionsStep,
	errorcause.PoolerWithoutServer:  poolerStep,
	pgerrcode.AdminShutdown:         serverStep,
	pgerrcode.CrashShutdown:         serverStep,
	pgerrcode.CannotConnectNow:      serverStep,
	pgerrcode.DiskFull:              serverStep,
	pgerrcode.OutOfMemory:           serverStep,
}

// checkLoginAndSession logs in as dbbot does and then checks the session. The time until the server has accepted the password counts for
// the step Login, the rest for the step Database.
func (d *diagnosisRun) checkLoginAndSession(ctx context.Context, t postgres.Thresholds) {
	start := time.Now()
	loggedInAt := d.recordLoginTime()
	_, err := d.Connect(ctx)
	took := time.Since(start)
	if at := loggedInAt.Load(); at != nil {
		login := ops.Finding{Topic: loginStep, Severity: ops.OK, Summary: "as " + ops.PrintableName(d.Driver.User)}
		loginTook := at.Sub(start)
		d.steps = append(d.steps, Step{Finding: login, Took: loginTook})
		took -= loginTook
	}
	if err != nil {
		failed := ops.Finding{Topic: cmp.Or(stepByRefusal[connect.RefusalCode(err)], loginStep)}
		d.failStep(&failed, d.ExplainError(err))
		d.steps = append(d.steps, Step{Finding: failed, Took: took})
		return
	}
	defer d.Close()
	database := ops.Finding{Topic: databaseStep, Severity: ops.OK, Summary: ops.PrintableName(d.Driver.Database)}
	d.steps = append(d.steps, Step{Finding: database, Took: took})
	d.checkRightsPoolerAndSlots(ctx, t)
}

type sessionReadings struct {
	Server            postgres.Reading[postgres.Server]
	Connections       postgres.Reading[postgres.Connections]
	WriteMode         postgres.Reading[writeMode]
	MissingPrivileges postgres.Reading[[]postgres.SetupStep] // grants that dbbot's role would need to see everything
}

type writeMode struct {
	ReadOnly bool   `json:"read_only"`
	Source   string `json:"source"` // source of the setting default_transaction_read_only: default, user, client …
}

func (d *diagnosisRun) checkRightsPoolerAndSlots(ctx context.Context, t postgres.Thresholds) {
	var readings sessionReadings
	queries := postgres.BindQueries(&readings.Server.Value,
		postgres.QueryInto(postgres.ServerQueryFile, &readings.Server),
		postgres.QueryInto("connections", &readings.Connections),
		postgres.QueryInto("diagnose", &readings.WriteMode),
		postgres.QueryInto("rights", &readings.MissingPrivileges).
			WithArgs(strconv.FormatBool(d.readsMigrations), d.history.Schema, d.history.Name))
	start := time.Now()
	err := d.Run(ctx, queries)
	took := time.Since(start)
	if err != nil {
		d.runStep(questionsStep, func(*ops.Finding) error { return err })
		return
	}
	describePooler := func(f *ops.Finding) { f.Summary = postgres.DescribePooler(ctx, d.Conn, readings.Server.Value) }
	checkSlots := func(f *ops.Finding) { checks.JudgeNewLogins(f, readings.Connections.Value, t) }
	for _, finding := range []ops.Finding{
		checkUnlessReadFailed(rightsStep, readings.checkPrivileges, readings.Server.Fault, readings.MissingPrivileges.Fault),
		checkUnlessReadFailed(poolerStep, describePooler, readings.Server.Fault),
		checkUnlessReadFailed(writingStep, readings.checkWriting, readings.Server.Fault, readings.WriteMode.Fault),
		checkUnlessReadFailed(connectionsStep, checkSlots, readings.Connections.Fault),
	} {
		d.steps = append(d.steps, Step{Finding: finding, Took: took})
		took = 0 // one round trip read them all, and the first step shows its time
	}
}

func (s sessionReadings) checkPrivileges(f *ops.Finding) {
	var hidden, grants []string
	for _, step := range s.MissingPrivileges.Value {
		grants = append(grants, step.SQL+";")
		hidden = ops.AppendNew(hidden, step.Reveals)
	}
	f.Summary = "sufficient to read everything"
	if len(hidden) > 0 {
		f.Summary = "sufficient to see all but " + strings.Join(hidden, ", and ")
		f.Fix = ops.SQL(grants...)
	}
	if !s.Server.Value.SeesAllSessions {
		f.Severity, f.Summary, f.Why = ops.Warning, "without pg_monitor", "dbbot cannot see what other roles do."
	}
}

func (s sessionReadings) checkWriting(f *ops.Finding) {
	source := s.WriteMode.Value.Source
	switch {
	case s.Server.Value.Replica:
		f.Severity, f.Summary, f.Why = ops.Warning, "a replica: it is read-only", "Applications that write need the primary."
		f.Fix = ops.Words("If this should be the primary, a failover has happened, or the URL names the wrong host.")
	case !s.WriteMode.Value.ReadOnly:
		f.Summary = "possible"
	case source == "user", source == "database user", source == "client":
		f.Summary = "possible, but dbbot's own sessions are read-only"
	default:
		f.Severity, f.Summary = ops.Warning, "refused: default_transaction_read_only is on"
		f.Why = "Some providers turn it on when the disk is almost full."
		f.Fix = ops.Words("Free disk space first, then ALTER DATABASE … SET default_transaction_read_only = off.")
	}
}

// checkUnlessReadFailed runs a check of readings, or returns a finding of severity Unknown if one of them has a fault.
func checkUnlessReadFailed(topic ops.Topic, check func(*ops.Finding), faults ...*ops.Error) ops.Finding {
	fault := cmp.Or(faults...)
	if fault != nil {
		return ops.Finding{
			Topic: topic, Severity: ops.Unknown, Summary: fault.Message, Why: "It could not be read.",
			Fix: fault.HintText(),
		}
	}
	f := ops.Finding{Topic: topic, Severity: ops.OK}
	check(&f)
	return f
}

// typedAddressSetting is the URLSetting of a connection to a typed address, which has no field in the configuration.
const typedAddressSetting = "address"
