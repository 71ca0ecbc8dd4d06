package databases

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// ServerStatus is what PostgreSQL says about one database. The asker decides which buttons the sections have.
type ServerStatus struct {
	Target ops.Target
	Asker  command.Asker
	Status postgres.Status
}

// FindingFacts returns what was read about the topic of a finding. Sessions of OK findings do not count as described, because
// their lines are not shown.
func (s ServerStatus) FindingFacts(f ops.Finding, described DescribedPIDs) command.FindingFacts {
	if f.Severity == ops.OK {
		described = DescribedPIDs{}
	}

	switch v := s.Status; f.Topic {
	case checks.BlockedTopic:
		facts := command.ReadingFacts(v.Locks, described.blockedSessionsFacts)
		facts.Buttons = endBlockerButtons(s.Asker, s.Target, v.Locks.Value.Tree())
		return facts
	case checks.LongestRunningTopic:
		return command.ReadingFacts(v.Activity, described.longestRunningFacts)
	case checks.IdleInTransactionTopic:
		return command.ReadingFacts(v.Activity, described.idleInTransactionFacts)
	case checks.ServerTopic:
		return command.ReadingFacts(v.Server, serverFacts)
	case checks.RoleTopic:
		return command.ReadingFacts(v.Server, primaryOrReplicaFacts)
	case checks.LocksTopic:
		return command.ReadingFacts(v.Locks, exclusiveLockFacts)
	case checks.LoadTopic:
		return loadFacts(v.Load, s.Target)
	case checks.ConnectionsTopic:
		return s.connectionFactsWithButton()
	case checks.ReplicationTopic:
		return command.ReadingFacts(v.Replication, replicationFacts)
	case checks.FailingStatementsTopic:
		return failingStatementFacts(v.Failures, s.Target)
	case checks.ThroughputTopic:
		return command.ReadingFacts(v.Counters, throughputFacts)
	case checks.CacheTopic:
		return cacheFacts(v.Counters, v.Thresholds)
	case checks.SizeTopic:
		return sizeFacts(v.Size, v.Tables)
	case checks.WraparoundTopic:
		return command.ReadingFacts(v.Wraparound, wraparoundFacts)
	case checks.CheckpointsTopic:
		return command.ReadingFacts(v.Checkpoints, checkpointFacts)
	case checks.DeadlocksAndTempFilesTopic:
		return command.ReadingFacts(v.Counters, deadlockAndTempFileFacts)
	case checks.StatementsTopic:
		return command.ReadingFacts(v.Statements, statementFacts)
	}
	return command.FindingFacts{}
}

func (s ServerStatus) ConnectionsFigure() string {
	return command.MapReading(s.Status.Connections, "connections unknown", func(v postgres.Connections) string {
		return fmt.Sprintf("%d of %d connections", v.Used, v.UsableSlots())
	})
}

func (s ServerStatus) OldestTransactionFigure() string {
	return command.MapReading(s.Status.Activity, "transactions unknown", func(v postgres.Activity) string {
		switch {
		case len(v.LongestTransactions) > 0:
			return "oldest transaction " + v.LongestTransactions[0].TransactionAge.String()
		case v.Hidden+v.UntrackedCount > 0:
			return "transactions unknown"
		}
		return "no open transaction"
	})
}

func (s ServerStatus) ReplicationFigure() string {
	return command.MapReading(s.Status.Replication, "replication unknown", func(v postgres.Replication) string {
		switch {
		case v.Receiver != nil:
			return v.Receiver.String()
		case v.Hidden > 0:
			return "replicas unknown"
		case len(v.Replicas) == 0:
			return "no replica"
		}
		byLag := func(a, b postgres.Replica) int { return cmp.Compare(a.ReplayLag, b.ReplayLag) }
		lag := slices.MaxFunc(v.Replicas, byLag).ReplayLag
		if lag == 0 {
			return ops.FormatCount(len(v.Replicas), "replica") + " up to date"
		}
		return fmt.Sprintf("%s, up to %s behind", ops.FormatCount(len(v.Replicas), "replica"), lag)
	})
}

func serverFacts(v postgres.Server) command.FindingFacts {
	version, _, _ := strings.Cut(v.Version, " ")

	provider := ""
	if v.Provider != "" {
		provider = " on " + answer.ShortName(string(v.Provider))
	}

	text := answer.Textf("PostgreSQL %s%s, up %s", ops.PrintableName(version), provider, v.Uptime)
	if v.SinceCrash > 0 {
		text = answer.Textf("PostgreSQL %s%s, up %s since a crash", ops.PrintableName(version), provider, v.SinceCrash)
	}
	return command.FindingFacts{OkSummary: text, ProblemLines: []answer.Text{text}}
}

func primaryOrReplicaFacts(v postgres.Server) command.FindingFacts {
	role := "primary"
	if v.Replica {
		role = "replica: read-only"
	}
	return command.FindingFacts{OkSummary: answer.PlainText(role)}
}

// selectRecentCounters returns the counters since the statistics were reset if there are no recent ones.
func selectRecentCounters(c postgres.Counters) (values postgres.CounterValues, age ops.Duration, when string) {
	if c.Recent != nil {
		return *c.Recent, c.RecentPeriod, "in the last " + c.RecentPeriod.String()
	}
	return c.CounterValues, c.SinceReset, "since the statistics were reset" + ops.AgoIfKnown(c.SinceReset, " ")
}

func throughputFacts(c postgres.Counters) command.FindingFacts {
	values, age, period := selectRecentCounters(c)
	text := answer.Textf("%.1f transactions a second, %.1f%% rolled back, %s",
		float64(values.Transactions())/max(age.Seconds(), 1), values.RollbackPercent(), period)
	if age == 0 { // never reset, so that the rate needs a second sample
		text = answer.Textf("%d transactions so far, %.1f%% rolled back. Refresh to see how many a second",
			values.Transactions(), values.RollbackPercent())
	}
	return command.FindingFacts{OkSummary: text, ProblemLines: []answer.Text{text}}
}

// failingStatementFacts offers the answer that the error would get if somebody pasted it.
func failingStatementFacts(failures postgres.Failures, target ops.Target) (facts command.FindingFacts) {
	for _, statement := range failures.Statements {
		facts.ProblemLines = append(facts.ProblemLines, ops.Code(AbbreviateStatement(statement.Query)))

		if statement.Error != "" {
			call := command.CauseInfo.Call(statement.Error, target.Database)
			facts.Buttons = append(facts.Buttons, answer.Button{Name: "Explain error", Call: call})
		}
	}
	return facts
}

func cacheFacts(r postgres.Reading[postgres.Counters], t postgres.Thresholds) command.FindingFacts {
	return command.ReadingFacts(r, func(c postgres.Counters) command.FindingFacts {
		values, _, period := selectRecentCounters(c)
		if values.BlocksRead < t.CacheMinReads {
			values, period = c.CounterValues, "in total"
		}
		if values.BlocksRead < t.CacheMinReads {
			return command.FindingFacts{OkSummary: answer.PlainText("too few disk reads to judge")}
		}
		return command.FindingFacts{
			OkSummary:    answer.Textf("cache hit ratio %.1f%% %s", values.CacheHitPercent(), period),
			ProblemLines: []answer.Text{answer.Textf("%d found, %d read from disk, %s", values.BlocksHit, values.BlocksRead, period)},
		}
	})
}

func deadlockAndTempFileFacts(c postgres.Counters) command.FindingFacts {
	values, _, period := selectRecentCounters(c)
	if c.SinceReset == 0 && c.Recent == nil {
		period = "so far"
	}

	files := ""
	if values.TempFiles > 0 {
		files = fmt.Sprintf("%s (%s)", ops.FormatCount(int(values.TempFiles), "temporary file"), values.TempBytes)
	}

	deadlocks := ""
	if values.Deadlocks > 0 {
		deadlocks = ops.FormatCount(int(values.Deadlocks), "deadlock")
	}

	text := answer.Textf("%s, %s, %s", cmp.Or(deadlocks, "no deadlock"), cmp.Or(files, "no temporary file"), period)
	return command.FindingFacts{OkSummary: text, ProblemLines: []answer.Text{text}}
}

func replicationFacts(v postgres.Replication) command.FindingFacts {
	replicas := ops.Map(v.Replicas, func(r postgres.Replica) answer.Text {
		return answer.Textf("%v: %s, %s, %s behind%s",
			answer.LiteralName(r.Name), answer.ShortName(r.State), answer.ShortName(r.Sync), r.UnreplayedBytes, answer.AgeIfKnown(r.ReplayLag, ", "))
	})
	return command.FindingFacts{OkSummary: answer.PlainText(describeReplication(v)), AlwaysLines: append(replicas, ops.Map(v.Slots, slotLine)...)}
}

// describeReplication summarizes the replicas of a primary, or the lag of a replica, and the number of slots.
func describeReplication(v postgres.Replication) string {
	text := "no replica"
	if v.ReplicaCount > 0 {
		text = ops.FormatCount(v.ReplicaCount, "replica")
	}

	if v.Receiver != nil {
		text = v.Receiver.String()
	}
	if v.SlotCount > 0 {
		text += ", " + ops.FormatCount(v.SlotCount, "slot")
	}

	return text
}

func slotLine(s postgres.Slot) answer.Text {
	state := "inactive" + answer.AgeIfKnown(s.InactiveFor, ", for ")
	if s.Active {
		state = "active"
	}
	if s.InvalidationReason != "" {
		state += ", invalid: " + answer.ShortName(s.InvalidationReason)
	}

	kept := fmt.Sprintf("keeps %s of WAL (%s)", s.KeptWAL, s.WALStatus)
	if s.IsUnused() {
		kept = "keeps no WAL"
	}

	return answer.Textf("slot %v (%s): %s, %s", answer.LiteralName(s.Name), s.Kind, state, kept)
}

func sizeFacts(size postgres.Reading[postgres.Size], tables postgres.Reading[postgres.TableEstimates]) (f command.FindingFacts) {
	f.OkSummary = command.MapReading(size, nil, func(v postgres.Size) answer.Text {
		return answer.PlainText(v.Bytes.String() + describeGrowthAndLimit(v))
	})
	if tables.Fault != nil {
		return f
	}
	f.ProblemLines = []answer.Text{answer.Textf("about %s (estimate)", tables.Value.TotalBytes)}
	if largest := tables.Value.Largest; len(largest) > 0 {
		f.AlwaysLines = []answer.Text{answer.JoinTexts(", ", ops.Map(largest, func(t postgres.TableEstimate) answer.Text {
			return answer.Textf("%v about %s", answer.LiteralName(t.Name), t.Bytes)
		})...)}
	}
	return f
}

func describeGrowthAndLimit(v postgres.Size) string {
	text := ""
	if v.BranchLimit > 0 {
		text = fmt.Sprintf(", and its branch uses %s of Neon's limit of %s", v.BranchBytes, v.BranchLimit)
	}

	if g := v.Growth; g != nil && g.Bytes != 0 {
		sign := ""
		if g.Bytes > 0 {
			sign = "+"
		}

		return fmt.Sprintf(" (%s%s in the last %s)%s", sign, g.Bytes, g.Period, text)
	}

	return text
}

func wraparoundFacts(v postgres.Wraparound) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.Textf("%.0f%% used", v.UsedPercent())}
	if blocker := v.FreezeBlocker; blocker != nil {
		f.ProblemLines = []answer.Text{answer.Textf("dead rows are kept for %s %v%s, since %s",
			blocker.Kind, answer.LiteralName(blocker.Name), checks.BlockerDatabaseSuffix(v), answer.FormatLargeCount(blocker.XIDAge, "transaction"))}
	}
	return f
}

func checkpointFacts(c postgres.Checkpoints) command.FindingFacts {
	text := answer.Textf("%d on schedule, %d early, %s", c.Timed, c.Requested, cmp.Or(answer.AgeIfKnown(c.SinceReset, "in "), "so far"))
	return command.FindingFacts{OkSummary: text, ProblemLines: []answer.Text{text}}
}

// minNotableTimePercent is the smallest share of the total time for which a statement is shown. Making the others faster gains
// nothing.
const minNotableTimePercent = 5

func statementFacts(s postgres.Statements) command.FindingFacts {
	f := command.FindingFacts{OkSummary: answer.PlainText(s.TotalTime.String() + " in all" + answer.AgeIfKnown(s.SinceReset, ", counted for "))}
	for _, t := range s.Top {
		if share := 100 * float64(t.TotalTime) / max(float64(s.TotalTime), 1); share >= minNotableTimePercent {
			f.AlwaysLines = append(f.AlwaysLines, answer.Textf("%.0f%%, %s of %s: %v", share, ops.FormatCount(int(t.Calls), "call"), t.MeanTime(),
				literalQuery(t.Query)))
		}
	}
	return f
}

func connectionFacts(c postgres.Connections) command.FindingFacts {
	doing := fmt.Sprintf("%d running, %d idle, %d idle in transaction", c.Active, c.Idle, c.IdleInTransaction)
	if c.InThisDatabase != c.Used {
		doing += fmt.Sprintf(", and %d connections use this database", c.InThisDatabase)
	}

	summary := answer.Textf("%d of %d used (%s)", c.Used, c.UsableSlots(), doing)
	f := command.FindingFacts{OkSummary: summary, ProblemLines: []answer.Text{answer.PlainText(doing)}}
	for _, t := range c.TopClients {
		f.ProblemLines = append(f.ProblemLines, answer.Textf("%s: %v", ops.FormatCount(t.Sessions, "connection"), clientName(t.User, t.Application)))
	}

	for _, r := range c.RoleLimits[:min(len(c.RoleLimits), 1)] {
		f.ProblemLines = append(f.ProblemLines, answer.Textf("role %v is closest to its limit: %d of %d", answer.LiteralName(r.User), r.Sessions, r.Limit))
	}

	f.ProblemLines = append(f.ProblemLines, answer.Textf("%d connections in total, %d of them reserved for administrators", c.Max, c.Reserved))
	return f
}
