package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/ask"
)

// ReadinessReport holds what the checklist before production checks. Findings judges it.
type ReadinessReport struct {
	ReportHeader
	LatentRisks
	Roles       Reading[LoginRoles]
	Passwords   Reading[NameList] // roles whose password is stored as an MD5 hash; only superusers may read that
	Tables      Reading[TableDefects]
	Bypasses    Reading[RowSecurityBypasses]
	Wraparound  Reading[Wraparound]
	Connections Reading[Connections]
}

// NameList has the first ten of some names, each quoted for SQL, and the number of all of them.
type NameList struct {
	Count int      `json:"count"`
	First []string `json:"first"`
}

type FixableNames struct {
	NameList
	Fixes []string `json:"mends"` // without semicolons
}

func (f FixableNames) fixSQL() ops.Text { return ops.SQL(f.Fixes...) }

// SafetySettings are settings of the server that concern security, durability and time limits.
type SafetySettings struct {
	SSL                 bool             `json:"ssl"`
	ListenAddresses     string           `json:"addresses"`
	SessionEncrypted    bool             `json:"encrypted"` // dbbot's session, as the server sees it
	PasswordEncryption  string           `json:"hashing"`   // for new passwords
	Checksums           bool             `json:"checksums"`
	ChecksumFailures    ChecksumFailures `json:"checksum_failures"`
	ZeroesDamagedPages  bool             `json:"zeroes_pages"`
	Durable             bool             `json:"durable"`           // fsync and full_page_writes are on
	HasStatStatements   bool             `json:"counts_statements"` // the extension exists in this database
	LoadsStatStatements bool             `json:"loads_statements"`  // the server has loaded its library
	Database            string           `json:"database"`          // quoted for SQL
	CommandLineSettings []string         `json:"started"`           // settings in the server's command line
	Timeouts            []TimeoutSetting `json:"timeouts"`
}

// ChecksumFailures counts the damaged pages that the server has read since its statistics were reset.
type ChecksumFailures struct {
	Count     int          `json:"count"`
	SinceLast ops.Duration `json:"last"`
	Databases []string     `json:"databases"` // quoted for SQL, the one with the most failures first
}

// TimeoutSetting is a timeout, with the roles that work in this database without it.
type TimeoutSetting struct {
	Name         string   `json:"name"`
	HiddenRoles  int      `json:"hidden"` // number of roles whose setting dbbot cannot see
	RolesWithout NameList `json:"unset"`
}

type LoginRoles struct {
	Superusers         NameList     `json:"supers"` // all but the oldest one, which initdb created
	ServerAccess       FixableNames `json:"shells"` // roles that can run programs or write files on the server
	ExpiredPasswords   NameList     `json:"ended"`  // roles whose password has expired
	ExpiringPasswords  NameList     `json:"ending"` // roles whose password expires within two weeks
	NeverExpiringCount int          `json:"endless"`
	OpenSchemas        NameList     `json:"open_schemas"` // schemas in which everybody may create objects
	ReaderRole         ReaderRole   `json:"own"`
}

// ReaderRole says what dbbot's reading role may do besides reading.
type ReaderRole struct {
	IsSuperuser bool     `json:"super"`
	Attributes  []string `json:"powers"` // role attributes such as CREATEDB
	OwnsObjects bool     `json:"owns"`
	CanWrite    bool     `json:"writes"`
}

// TableDefects are tables without a primary key, and indexes and constraints that are not complete.
type TableDefects struct {
	WithoutPrimaryKey      NameList `json:"keyless"`
	InvalidIndexes         NameList `json:"invalid"`
	UnvalidatedConstraints NameList `json:"unvalidated"` // statements that validate the constraints
}

type SequenceUsage struct {
	LimitedCount int        `json:"ending"` // sequences that can run out of values
	Hidden       int        `json:"hidden"`
	Schemas      []string   `json:"schemas"` // schemas of the sequences that dbbot's role may not read
	Fullest      []Sequence `json:"fullest"` // at most a hundred
}

type Sequence struct {
	Name            string  `json:"name"`
	UsedPercent     float64 `json:"used"`   // of the values that its column can hold
	WidenColumnSQL  string  `json:"widen"`  // the statement that makes the column a bigint; empty if the sequence itself is the limit
	ReferringColumn string  `json:"refers"` // the column of another table that refers to these values, if that column is the limit
}

// Readiness reads everything for the checklist before production, in one round trip. Like Status, it never fails.
func (r *Reader) Readiness(ctx context.Context, name string) (v ReadinessReport) {
	d, known := r.databases[name]
	if !known {
		v.ReportHeader = unknownDatabaseHeader(name)
		return v
	}
	v.Encryption = encryptionOf(d.conns.Reader.Driver)
	queries := latentRiskQueries(d.conns, nextIDsInChecklist, func(*Status) *LatentRisks { return &v.LatentRisks })
	queries = append(queries,
		QueryInto("ready_roles", &v.Roles), QueryInto("ready_passwords", &v.Passwords), QueryInto("connections", &v.Connections),
		QueryInto("freeze", &v.Wraparound), QueryInto("ready_tables", &v.Tables), QueryInto("ready_bypasses", &v.Bypasses))
	v.ReportHeader = r.RunQueries(ctx, name, queries...)
	d.sequenceChecks.remember(v.LatentRisks, time.Now())
	return v
}

// urlSetsTimeouts returns "true" or "false" as a query argument: whether the URL of a database sets timeouts.
func (r *Reader) urlSetsTimeouts(name string) string {
	d, known := r.databases[name]
	return strconv.FormatBool(known && setsTimeouts(d.conns.Reader))
}

// setsTimeouts reports whether the URL of a connection sets timeouts.
func setsTimeouts(conn *ask.Conn) bool {
	return strings.Contains(conn.URLSettingsSQL, "statement_timeout") || strings.Contains(conn.URLSettingsSQL, "idle_in_transaction_session_timeout")
}

// Findings judges the report, the most important finding first. It does no I/O. It returns nil if the database is down,
// because Down has the reason.
func (r ReadinessReport) Findings(now time.Time) []ops.Finding {
	if r.Down != nil {
		return nil
	}
	r.Server.Value.CommandLineSettings = r.Settings.Value.CommandLineSettings
	roles, tables := r.Roles.Value, r.Tables.Value
	return r.Server.Value.adaptFindings(slices.Concat(r.defectFindings(), []ops.Finding{
		CheckReading(WraparoundTopic, r.Wraparound, func(v Wraparound) ops.Finding { return v.check(r.Thresholds) }),
		checkDurability(r.Settings),
		CheckReading(SequencesTopic, r.Sequences, func(v SequenceUsage) ops.Finding { return v.check(r.Server.Value.User) }),
		CheckReading(versionTopic, r.Server, func(v Server) ops.Finding { return checkVersion(v.Version, now) }),
		r.checkDbbotEncryption(),
		CheckReading(tlsTopic, r.Settings, SafetySettings.checkTLS),
		CheckReading(superusersTopic, r.Roles, LoginRoles.checkSuperusers),
		CheckReading(ownRightsTopic, r.Roles, func(v LoginRoles) ops.Finding {
			return v.ReaderRole.checkExcessRights(r.Server.Value.User, r.Target.Database)
		}),
	}, r.rowSecurityFindings(), []ops.Finding{
		checkCondition(openSchemasTopic, r.Roles.Fault, roles.OpenSchemas.Count == 0, "none", ops.Finding{
			Summary: "everyone can create objects in " + roles.OpenSchemas.String(),
			Why:     "Any login can create a function there that others call by mistake. First GRANT CREATE to the migration role.",
			Fix:     roles.OpenSchemas.formatEach("REVOKE CREATE ON SCHEMA %s FROM PUBLIC;"),
		}),
		CheckReading(passwordExpiryTopic, r.Roles, LoginRoles.checkPasswordExpiry),
		checkPasswordHashes(r.Passwords, r.Settings),
		checkCondition(invalidIndexesTopic, r.Tables.Fault, tables.InvalidIndexes.Count == 0, "none", ops.Finding{
			Summary: tables.InvalidIndexes.String(), Fix: ops.SQL(ops.Map(tables.InvalidIndexes.First, repairIndexSQL)...),
			Why: "Its build failed. No query uses it, but it slows down every write.",
		}),
		checkCondition(primaryKeysTopic, r.Tables.Fault, tables.WithoutPrimaryKey.Count == 0, "every table has one", ops.Finding{
			Summary: "missing for " + tables.WithoutPrimaryKey.String(), Fix: tables.WithoutPrimaryKey.formatEach("ALTER TABLE %s ADD PRIMARY KEY (…);"),
			Why: "Without a key, rows cannot be identified, and logical replication cannot change them. Adding a key locks the table until it is built.",
		}),
		checkCondition(constraintsTopic, r.Tables.Fault, tables.UnvalidatedConstraints.Count == 0, "all are validated", ops.Finding{
			Summary: ops.FormatCount(tables.UnvalidatedConstraints.Count, "constraint") + " not validated for old rows", Why: "Old rows may violate them.",
			Fix: tables.UnvalidatedConstraints.formatEach("%s;"),
		}),
		CheckReading(TimeoutsTopic, r.Settings, SafetySettings.checkTimeouts),
		CheckReading(ArchivingTopic, r.Archiver, func(Archiver) ops.Finding { return r.Archiving.check(r.ReportHeader) }),
		CheckReading(poolerNeedTopic, r.Connections, func(v Connections) ops.Finding {
			return v.checkPoolerNeed(r.Thresholds, r.Server.Value.Pooled)
		}),
		CheckReading(statementStatisticsTopic, r.Settings, SafetySettings.checkStatStatements),
		CheckReading(checksumsTopic, r.Settings, SafetySettings.checkChecksums),
	}))
}

// CheckReading judges a reading. The severity is Unknown if the reading has a fault.
func CheckReading[T any](topic ops.Topic, r Reading[T], judge func(T) ops.Finding) ops.Finding {
	if r.Fault != nil {
		return ops.Finding{Topic: topic, Severity: ops.Unknown, Summary: r.Fault.Message, Fix: r.Fault.HintText()}
	}
	f := judge(r.Value)
	f.Topic = topic
	return f
}

// checkCondition returns an OK finding with this summary if a condition holds, otherwise the problem. The problem is a Warning
// unless it has another severity.
func checkCondition(topic ops.Topic, fault *ops.Error, holds bool, summary string, problem ops.Finding) ops.Finding {
	return CheckReading(topic, Reading[bool]{holds, fault}, func(bool) ops.Finding {
		if holds {
			return okFinding("%s", summary)
		}
		problem.Severity = max(problem.Severity, ops.Warning)
		return problem
	})
}

func okFinding(summary string, args ...any) ops.Finding {
	return ops.Finding{Severity: ops.OK, Summary: fmt.Sprintf(summary, args...)}
}

// String returns the first three names, and the number of the others.
func (n NameList) String() string {
	shown := n.First[:min(len(n.First), 3)]
	if hiddenCount := n.Count - len(shown); hiddenCount > 0 {
		shown = append(slices.Clone(shown), fmt.Sprintf("and %d more", hiddenCount))
	}
	return strings.Join(ops.Map(shown, ops.PrintableName), ", ")
}

// formatEach returns one line for each name: the statement with the name in place of %s.
func (n NameList) formatEach(statement string) ops.Text {
	return ops.SQL(ops.Map(n.First, func(name string) string { return fmt.Sprintf(statement, name) })...)
}

func (w Wraparound) check(t Thresholds) ops.Finding {
	f := okFinding("%.0f%% used", w.UsedPercent())
	w.judge(&f, t)
	if f.Severity != ops.OK {
		f.Summary = fmt.Sprintf("%.0f%% used%s", w.UsedPercent(), w.databaseSuffix())
		f.Why = "When all are used, PostgreSQL refuses writes."
	}
	return f
}

// The thresholds for a sequence, in per cent of the values that its column can hold. They are dbbot's own choice, between
// PgHero's 90 and the 85 and 95 of check_postgres.
const (
	sequenceWarningPercent  = 75.0
	sequenceCriticalPercent = 90.0
)

// maxSequencesRead is the number of sequences that ready_sequences.sql reads at most.
const maxSequencesRead = 500

func (s SequenceUsage) almostFull() []Sequence {
	return ops.Filter(s.Fullest, func(sequence Sequence) bool { return sequence.UsedPercent >= sequenceWarningPercent })
}

func (s SequenceUsage) check(user string) ops.Finding {
	if almostFull := s.almostFull(); len(almostFull) > 0 {
		return joinAlmostFullFindings(almostFull)
	}
	if s.Hidden > 0 {
		grants := ops.Map(s.Schemas, func(schema string) string { return selectOnSequences.grantSQL(user, schema) })
		return ops.Finding{
			Severity: ops.Unknown, Summary: ops.FormatCount(s.Hidden, "sequence") + " cannot be read",
			Fix: ops.SQL(grants...),
		}
	}
	if len(s.Fullest) == 0 {
		return okFinding("all have values left")
	}
	if s.LimitedCount > maxSequencesRead {
		return okFinding("of the %d with the fastest growing tables, the fullest has used %.0f%% of its values", maxSequencesRead, s.Fullest[0].UsedPercent)
	}
	return okFinding("the fullest has used %.0f%% of its values", s.Fullest[0].UsedPercent)
}

// joinAlmostFullFindings names every sequence that is almost full. If it named only the fullest one, the next one would come as a
// surprise after the fix.
func joinAlmostFullFindings(sequences []Sequence) ops.Finding {
	joined := sequences[0].almostFullFinding()
	for _, s := range sequences[1:] {
		f := s.almostFullFinding()
		joined.Summary += "; " + f.Summary
		joined.Fix = ops.JoinLines(joined.Fix, f.Fix)
	}
	return joined
}

func (s Sequence) almostFullFinding() ops.Finding {
	name := ops.PrintableName(s.Name)
	f := ops.Finding{
		Severity: ops.Warning,
		Summary:  fmt.Sprintf("%s has used %.0f%% of its values", name, s.UsedPercent),
		Why:      "At the end every INSERT fails.",
		Fix:      ops.SQL("ALTER SEQUENCE " + s.Name + " AS bigint;"),
	}
	if s.ReferringColumn != "" {
		f.Summary = fmt.Sprintf("%s has used %.0f%% of the values that %s can hold", name, s.UsedPercent, ops.PrintableName(s.ReferringColumn))
	}
	if s.WidenColumnSQL != "" {
		f.Why += " Its column is an integer. Changing the type rewrites and locks the table."
		f.Fix = ops.JoinLines(ops.SQL(s.WidenColumnSQL), f.Fix)
	}
	if s.UsedPercent >= sequenceCriticalPercent {
		f.Severity, f.StopsCustomers = ops.Critical, s.UsedPercent >= 100
	}
	return f
}
